CREATE TABLE orders (
    id bigint NOT NULL,
    product text NOT NULL,
    quantity integer CHECK (quantity > 0),
    price numeric(10, 2),
    ordered_at timestamptz NOT NULL,
    loaded_at timestamptz DEFAULT now()
);
