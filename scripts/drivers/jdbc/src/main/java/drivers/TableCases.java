package drivers;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.StringJoiner;

/** Clients that leave #tables behind, as tables.sql describes. */
final class TableCases {
    private static final int CLIENTS = 6;

    private TableCases() {}

    static List<Case> all(Driver driver) {
        return List.of(Case.of("tables/" + driver.title, e -> run(driver, e)));
    }

    private static String run(Driver driver, Endpoint e) throws IOException, SQLException {
        String script = Files.readString(Path.of(Endpoint.env("TDS_CASES", "../cases.sql")).resolveSibling("tables.sql"));
        List<Connection> clients = new ArrayList<>();
        var seen = new StringJoiner(" ");
        try {
            while (clients.size() < CLIENTS) {
                clients.add(driver.connect(e));
            }
            for (String paragraph : script.split("\n\n")) {
                for (int i = 0; i < CLIENTS; i++) {
                    for (String line : paragraph.lines().filter(l -> !l.startsWith("--")).toList()) {
                        seen.add(runLine(clients.get(i), i, line));
                    }
                }
            }
        } finally {
            for (Connection c : clients) {
                c.close();
            }
        }
        if (seen.toString().split("intact", -1).length != CLIENTS + 1) {
            throw new IllegalStateException("tables were changed or lost: " + seen);
        }
        return seen.toString();
    }

    private static String runLine(Connection c, int client, String line) throws SQLException {
        switch (line) {
            case "begin" -> { }
            case "commit" -> c.commit();
            case "rollback" -> c.rollback();
            default -> {
                return line.contains("?") ? Format.batch(c, line, client) : Format.batch(c, line);
            }
        }
        c.setAutoCommit(!line.equals("begin"));
        return line;
    }
}
