package weir.flink.testing;

import java.util.List;
import java.util.Map;
import weir.flink.rules.Ids;

/** A table in a new database of MySQL. */
public final class MysqlTarget implements Target {
    /** The port, and the server's folder. */
    private final String[] server =
            Server.shared("scripts/mysql.sh", "serve", "mysql").split(" ", 2);

    private final String database = "d" + Ids.random();

    public MysqlTarget(String columns) throws Exception {
        sql("CREATE DATABASE " + database + "; CREATE TABLE " + database + ".orders (" + columns + ");"
                + " CREATE USER IF NOT EXISTS weir IDENTIFIED BY 'secret'; GRANT ALL ON " + database + ".* TO weir");
    }

    @Override
    public Map<String, String> options() {
        String address = "127.0.0.1:" + server[0];
        return Map.of(
                "plugin",
                "mysql",
                "config.url",
                "mysql://weir:secret@" + address + "/" + database + "?allowPublicKeyRetrieval=true",
                "config.table",
                "orders",
                "grant.tcp",
                address);
    }

    @Override
    public List<String> records() throws Exception {
        return sql("SELECT * FROM " + database + ".orders");
    }

    @Override
    public List<String> pending() throws Exception {
        return sql("XA RECOVER");
    }

    private List<String> sql(String statement) throws Exception {
        return Server.output("scripts/mysql.sh", "sql", server[1], "--execute", statement);
    }
}
