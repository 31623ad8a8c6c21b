package drivers;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;

/** The case stall/DRIVER runs the commands that a test sends. ../README.md describes them. */
final class StallCases {
    private static final int TIMEOUT_SECONDS = 3;
    private static final String PORT = Endpoint.env("TDS_STALL", "");

    private StallCases() {
    }

    static List<Case> all(Driver driver) {
        return List.of(Case.of("stall/" + driver.title, e -> {
            if (PORT.isEmpty()) {
                throw new Case.Skip("TDS_STALL is not set");
            }
            try (var test = new Socket("127.0.0.1", Integer.parseInt(PORT))) {
                var in = new BufferedReader(new InputStreamReader(test.getInputStream(), StandardCharsets.UTF_8));
                var out = new PrintStream(test.getOutputStream(), true, StandardCharsets.UTF_8);
                out.println(driver.title);
                Connection c = null;
                for (String line = in.readLine(); line != null; line = in.readLine()) {
                    String[] words = line.split(" ", 2);
                    String result = "ok";
                    try {
                        if (words[0].equals("connect")) {
                            c = driver.connect(e);
                        } else {
                            perform(c, words[0], words.length > 1 ? words[1] : "");
                        }
                    } catch (SQLException error) {
                        result = Format.oneLine(error.toString());
                    }
                    out.println(result);
                }
            }
            return "done";
        }));
    }

    private static void perform(Connection c, String command, String text) throws SQLException {
        switch (command) {
            case "begin" -> c.setAutoCommit(false);
            case "commit" -> c.commit();
            case "autocommit" -> c.setAutoCommit(true);
            case "close" -> c.close();
            case "run", "expire" -> {
                try (Statement s = c.createStatement()) {
                    s.setQueryTimeout(command.equals("expire") ? TIMEOUT_SECONDS : 0);
                    s.execute(text);
                }
            }
            default -> throw new IllegalArgumentException("no command " + command);
        }
    }
}
