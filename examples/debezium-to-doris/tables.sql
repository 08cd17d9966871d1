CREATE TABLE shop.stock (shop VARCHAR(100) NOT NULL, item BIGINT NOT NULL, `count` INT, __version BIGINT)
UNIQUE KEY (shop, item) DISTRIBUTED BY HASH (item) PROPERTIES ("function_column.sequence_col" = "__version");

CREATE TABLE shop.notes (id INT NOT NULL, v STRING, __version BIGINT)
UNIQUE KEY (id) DISTRIBUTED BY HASH (id) PROPERTIES ("function_column.sequence_col" = "__version");
