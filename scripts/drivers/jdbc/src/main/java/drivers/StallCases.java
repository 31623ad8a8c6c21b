package drivers;

import java.io.IOException;
import java.net.Proxy;
import java.net.URI;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;

/** After a timeout in a full pool, a commit fails and leaves the connection usable. */
final class StallCases {
    private static final String CONTROL = Endpoint.env("TDS_STALL", "");
    private static final int TIMEOUT_SECONDS = 3;
    private static final int INCOMPLETE_TRANSACTION = 50044;

    private interface Call {
        void run() throws SQLException;
    }

    private StallCases() {
    }

    static List<Case> all(Driver driver) {
        return List.of(Case.of("stall/" + driver.title, e -> {
            if (CONTROL.isEmpty()) {
                throw new Case.Skip("TDS_STALL is not set");
            }
            try (Connection c = driver.connect(e)) {
                c.setAutoCommit(false);
                for (String abort : List.of("OFF", "ON")) {
                    execute(c, "SET XACT_ABORT " + abort, 0);
                    control("begin");
                    failureOf(() -> execute(c, "EXEC dbo.list_entries 0", TIMEOUT_SECONDS));
                    control("end");
                    SQLException error = failureOf(c::commit);
                    if (error.getErrorCode() != INCOMPLETE_TRANSACTION) {
                        throw error;
                    }
                    execute(c, "INSERT entries VALUES (1)", 0);
                    execute(c, "INSERT entries VALUES (1)", 0);
                    control("written");
                    c.commit();
                    control("committed");
                }
            }
            return "stayed connected";
        }));
    }

    private static void execute(Connection c, String text, int timeoutSeconds) throws SQLException {
        try (Statement s = c.createStatement()) {
            s.setQueryTimeout(timeoutSeconds);
            s.execute(text);
        }
    }

    private static SQLException failureOf(Call call) {
        try {
            call.run();
        } catch (SQLException error) {
            return error;
        }
        throw new IllegalStateException("a call succeeded that must fail");
    }

    /** Begins or ends the stall, or lets the test check what is stored. */
    private static void control(String step) throws IOException {
        URI.create(CONTROL + "/" + step).toURL().openConnection(Proxy.NO_PROXY).getInputStream().close();
    }
}
