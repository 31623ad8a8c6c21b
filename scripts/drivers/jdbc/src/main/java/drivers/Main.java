package drivers;

import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.logging.LogManager;

/**
 * Runs the driver cases with a driver for Java and prints a line for each: name, tab, result.
 *
 * Usage: Main jdbc|jtds|r2dbc|vertx [CASE-PREFIX...]. The exit status is 1 if a case failed.
 */
final class Main {
    /** A case that hangs is a failure, not a hung run. */
    private static final long CASE_TIMEOUT_SECONDS = 300;

    public static void main(String[] args) throws Exception {
        List<String> prefixes = List.of(args).subList(1, args.length);
        Endpoint endpoint = Endpoint.fromEnvironment();
        var out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        // Drivers and mappers log what the cases provoke.
        LogManager.getLogManager().reset();
        if (prefixes.equals(List.of("--trips"))) {
            TripsClient.serve(endpoint);
            return;
        }
        if (args[0].equals("jtds") && prefixes.equals(List.of("--lines"))) {
            LinesClient.serve(Driver.JTDS, endpoint);
            return;
        }
        if (prefixes.equals(List.of("--entra"))) {
            System.exit(EntraClient.tryKeywords());
        }
        int failed = 0;
        ExecutorService worker = Executors.newCachedThreadPool(run -> {
            Thread t = new Thread(run);
            t.setDaemon(true);
            return t;
        });
        for (Case c : suite(args[0])) {
            if (prefixes.isEmpty() || prefixes.stream().anyMatch(c.name()::startsWith)) {
                String result = result(worker, endpoint, c);
                failed += result.startsWith("FAIL ") ? 1 : 0;
                out.println(c.name() + "\t" + result);
            }
        }
        System.exit(failed > 0 ? 1 : 0);
    }

    private static List<Case> suite(String name) throws Exception {
        return switch (name) {
            case "r2dbc" -> R2dbcCases.all();
            case "vertx" -> VertxCases.all();
            default -> cases(Arrays.stream(Driver.values()).filter(d -> d.suite.equals(name)).findFirst().orElseThrow());
        };
    }

    private static List<Case> cases(Driver driver) throws Exception {
        List<Case> all = new ArrayList<>(LoginCases.all(driver));
        all.addAll(shared(driver));
        all.addAll(StatementCases.all(driver));
        all.addAll(LargeCases.all(driver));
        all.addAll(TransactionCases.all(driver));
        all.addAll(ReaderCases.all(driver));
        all.addAll(CatalogCases.all(driver));
        all.addAll(TableCases.all(driver));
        all.addAll(OutageCases.all(driver));
        all.addAll(StallCases.all(driver));
        all.addAll(CursorCases.all(driver));
        all.addAll(LeakCases.all(driver));
        all.addAll(CancelCases.all(driver));
        if (driver == Driver.MSSQL) {
            all.addAll(MicrosoftCases.all());
            all.addAll(PoolCases.all());
            all.addAll(RestartCases.all(driver));
            all.addAll(FleetCases.all());
            all.addAll(HibernateCases.all());
        }
        all.addAll(PatternCases.all(driver));
        return all;
    }

    private static String result(ExecutorService worker, Endpoint endpoint, Case c) throws InterruptedException {
        for (String need : c.needs()) {
            if (endpoint.lacks().contains(need)) {
                return "SKIP the endpoint lacks " + need;
            }
        }
        Future<String> result = worker.submit(() -> c.body().run(endpoint));
        try {
            return Format.oneLine(result.get(CASE_TIMEOUT_SECONDS, TimeUnit.SECONDS));
        } catch (TimeoutException e) {
            return "FAIL no result within " + CASE_TIMEOUT_SECONDS + " s";
        } catch (ExecutionException e) {
            if (e.getCause() instanceof Case.Skip skip) {
                return "SKIP " + skip.getMessage();
            }
            return "FAIL " + Format.oneLine(Format.failure(e.getCause()));
        }
    }

    /** The cases of ../cases.sql, which need only text. */
    private static List<Case> shared(Driver driver) throws Exception {
        String text = Files.readString(Path.of(Endpoint.env("TDS_CASES", "../cases.sql")));
        List<Case> cases = new ArrayList<>();
        for (String block : text.split("\n--# ")) {
            if (block.startsWith("--")) {
                continue; // what the file says of itself
            }
            int end = block.indexOf('\n');
            String[] header = block.substring(0, end).strip().split(" needs=");
            String body = ("\n" + block.substring(end + 1).stripTrailing() + "\n").replace("{p}", driver.prefix());
            List<String> batches = Arrays.stream(body.split("\nGO\n")).map(b -> b.replaceAll("^\n+|\n+$", "")).toList();
            String[] needs = header.length > 1 ? header[1].split(",") : new String[0];
            cases.add(Case.on(driver, header[0], c -> {
                List<String> seen = new ArrayList<>();
                for (String batch : batches) {
                    seen.add(Format.batch(c, batch));
                }
                return String.join(" | ", seen);
            }, needs));
        }
        return cases;
    }
}
