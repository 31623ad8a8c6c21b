package drivers;

import com.microsoft.sqlserver.jdbc.SQLServerBulkCopy;
import com.microsoft.sqlserver.jdbc.SQLServerBulkCopyOptions;
import com.microsoft.sqlserver.jdbc.SQLServerDataTable;
import com.microsoft.sqlserver.jdbc.SQLServerPreparedStatement;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Types;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import javax.security.auth.login.AppConfigurationEntry;
import javax.security.auth.login.Configuration;

/** What Microsoft's driver has beyond JDBC: bulk copies, table-valued parameters, ways to prepare. */
final class MicrosoftCases {
    private static final Driver DRIVER = Driver.MSSQL;
    private static final String TABLE = "drv_jdbc_bulk";

    private MicrosoftCases() {
    }

    static List<Case> all() {
        return List.of(
                Case.of("login/kerberos", MicrosoftCases::kerberos),
                Case.on(DRIVER, "bulk/copy", c -> copy(c, false), "bulk"),
                Case.on(DRIVER, "bulk/copy-rolled-back", c -> copy(c, true), "bulk"),
                Case.on(DRIVER, "bulk/duplicate-key", MicrosoftCases::duplicateKey, "bulk"),
                Case.of("bulk/batch-insert", e -> {
                    try (Connection c = DRIVER.connect(e, "useBulkCopyForBatchInsert", "true")) {
                        return batchInsert(c);
                    }
                }, "bulk"),
                Case.on(DRIVER, "tvp/rows", MicrosoftCases::tableValued, "tvp"),
                prepared("prepare"), prepared("prepexec"), prepared("scopeTempTablesToConnection"),
                Case.of("prepared/pooled-statements", e -> {
                    try (Connection c = DRIVER.connect(e, "disableStatementPooling", "false", "statementPoolingCacheSize", "10")) {
                        return prepareOften(c);
                    }
                }));
    }

    /** Logs in TDS_KERBEROS times with the tickets in KRB5CCNAME, and returns the login names. */
    private static String kerberos(Endpoint e) throws Case.Skip, SQLException {
        int logins = Integer.parseInt(Endpoint.env("TDS_KERBEROS", "0"));
        if (logins == 0) {
            throw new Case.Skip("TDS_KERBEROS is not set");
        }
        System.setProperty("java.security.krb5.conf", System.getenv("KRB5_CONFIG"));
        Configuration.setConfiguration(new Configuration() {
            @Override
            public AppConfigurationEntry[] getAppConfigurationEntry(String name) {
                return new AppConfigurationEntry[] {new AppConfigurationEntry("com.sun.security.auth.module.Krb5LoginModule",
                        AppConfigurationEntry.LoginModuleControlFlag.REQUIRED, Map.of("useTicketCache", "true", "doNotPrompt", "true"))};
            }
        });
        var names = new StringJoiner(" ");
        for (int i = 0; i < logins; i++) {
            try (Connection c = DRIVER.connect(e.as("", "", e.database()),
                    "integratedSecurity", "true", "authenticationScheme", "JavaKerberos", "loginTimeout", "180");
                    ResultSet r = c.createStatement().executeQuery("SELECT SUSER_SNAME()")) {
                r.next();
                names.add(r.getString(1));
            }
        }
        return names.toString();
    }

    private static Case prepared(String method) {
        return Case.of("prepared/method-" + method, e -> {
            try (Connection c = DRIVER.connect(e, "prepareMethod", method)) {
                return prepareOften(c);
            }
        });
    }

    private static String prepareOften(Connection c) throws SQLException {
        int total = 0;
        for (int i = 0; i < 30; i++) {
            try (PreparedStatement s = c.prepareStatement("SELECT ? * " + i % 5 + " AS r")) {
                for (int j = 0; j < 3; j++) {
                    s.setInt(1, j);
                    try (ResultSet r = s.executeQuery()) {
                        r.next();
                        total += r.getInt(1);
                    }
                }
            }
        }
        return "total " + total;
    }

    private static void table(Connection c) throws SQLException {
        Format.batch(c, "DROP TABLE IF EXISTS " + TABLE);
        Format.batch(c, "CREATE TABLE " + TABLE + " (n int NOT NULL CONSTRAINT drv_jdbc_bulk_pk PRIMARY KEY, s nvarchar(100) NULL)");
    }

    private static String count(Connection c) throws SQLException {
        String seen = Format.batch(c, "SELECT COUNT(*) AS n, SUM(n) AS total, COUNT(s) AS texts FROM " + TABLE);
        Format.batch(c, "DROP TABLE " + TABLE);
        return seen;
    }

    private static String copy(Connection c, boolean rollback) throws SQLException {
        table(c);
        c.setAutoCommit(!rollback);
        try (Statement s = c.createStatement(); ResultSet rows = s.executeQuery(LargeCases.NUMBERS);
                SQLServerBulkCopy copy = new SQLServerBulkCopy(c)) {
            copy.setDestinationTableName(TABLE);
            copy.writeToServer(new BufferedRows(rows));
            if (rollback) {
                c.rollback();
                c.setAutoCommit(true);
            }
            return count(c);
        }
    }

    private static String duplicateKey(Connection c) throws SQLException {
        table(c);
        String said;
        try (SQLServerBulkCopy copy = new SQLServerBulkCopy(c)) {
            SQLServerBulkCopyOptions options = new SQLServerBulkCopyOptions();
            options.setBatchSize(2);
            copy.setBulkCopyOptions(options);
            copy.setDestinationTableName(TABLE);
            copy.writeToServer(new BufferedRows(List.of(new Object[] {1, "a"}, new Object[] {2, "b"}, new Object[] {2, "c"})));
            throw new AssertionError("a key was accepted twice");
        } catch (SQLException e) {
            said = Format.error(e);
        }
        return said + ", then " + count(c);
    }

    private static String batchInsert(Connection c) throws SQLException {
        table(c);
        try (PreparedStatement s = c.prepareStatement("INSERT INTO " + TABLE + " (n, s) VALUES (?, ?)")) {
            for (int i = 0; i < 500; i++) {
                s.setInt(1, i);
                s.setString(2, i % 2 == 0 ? null : "row " + i);
                s.addBatch();
            }
            s.executeBatch();
        }
        return count(c);
    }

    private static SQLServerDataTable rows() throws SQLException {
        SQLServerDataTable rows = new SQLServerDataTable();
        rows.addColumnMetadata("n", Types.INTEGER);
        rows.addColumnMetadata("s", Types.NVARCHAR);
        rows.addRow(1, "one é😀");
        rows.addRow(2, null);
        return rows;
    }

    private static String tableValued(Connection c) throws SQLException {
        Format.batch(c, "DROP TYPE IF EXISTS drv_jdbc_rows");
        Format.batch(c, "CREATE TYPE drv_jdbc_rows AS TABLE (n int NOT NULL, s nvarchar(100) NULL)");
        String seen;
        try (SQLServerPreparedStatement s = c.prepareStatement("SELECT n, s FROM ? ORDER BY n").unwrap(SQLServerPreparedStatement.class)) {
            s.setStructured(1, "drv_jdbc_rows", rows());
            seen = Format.all(s, s::execute);
        }
        return seen + Format.batch(c, "DROP TYPE drv_jdbc_rows");
    }
}
