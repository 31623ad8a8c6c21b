package drivers;

import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.LongSupplier;

/** Clients that go on while the nodes behind them come and go, over HikariCP; TDS_FLEET in ../README.md. */
final class FleetCases {
    private static final int CLIENTS = 5; // of each kind

    private FleetCases() {
    }

    static List<Case> all() {
        return List.of(Case.of("fleet/clients", FleetCases::clients));
    }

    /** Asks, pauses and tries nothing twice. */
    private static final class Client extends Thread {
        private final HikariDataSource pool;
        private final LongSupplier pause;
        private final Path over;
        private final CountDownLatch served;
        private int requests;
        private final List<String> errors = new ArrayList<>();

        Client(HikariDataSource pool, LongSupplier pause, Path over, CountDownLatch served) {
            this.pool = pool;
            this.pause = pause;
            this.over = over;
            this.served = served;
            setDaemon(true);
        }

        @Override
        public void run() {
            boolean wasServed = false;
            while (!Files.exists(over)) {
                requests++;
                try {
                    ask();
                    if (!wasServed) {
                        wasServed = true;
                        served.countDown();
                    }
                } catch (SQLException e) {
                    errors.add(e.getMessage());
                }
                try {
                    Thread.sleep(pause.getAsLong());
                } catch (InterruptedException e) {
                    return;
                }
            }
        }

        private void ask() throws SQLException {
            try (Connection c = pool.getConnection(); PreparedStatement s = c.prepareStatement("SELECT ? AS a")) {
                s.setInt(1, requests);
                try (ResultSet r = s.executeQuery()) {
                    if (!r.next() || r.getInt(1) != requests) {
                        throw new SQLException("a wrong answer");
                    }
                }
            }
        }
    }

    private static HikariDataSource pool(Endpoint e, int size) {
        HikariConfig config = PoolCases.config(e);
        config.setMaximumPoolSize(size);
        String lifetime = Endpoint.env("TDS_POOL_LIFETIME", "");
        if (!lifetime.isEmpty()) {
            config.setMaxLifetime(Long.parseLong(lifetime));
        }
        return new HikariDataSource(config);
    }

    private static String clients(Endpoint e) throws Exception {
        String folder = Endpoint.env("TDS_FLEET", "");
        if (folder.isEmpty()) {
            throw new Case.Skip("nobody restarts the endpoint");
        }
        Path over = Path.of(folder, "over");
        LongSupplier busyPause = () -> (long) Math.min(2000, -200 * Math.log(1 - ThreadLocalRandom.current().nextDouble()));
        LongSupplier idlePause = () -> 2000 + ThreadLocalRandom.current().nextLong(10_000);
        var served = new CountDownLatch(2 * CLIENTS);
        List<Client> busy = new ArrayList<>();
        List<Client> idle = new ArrayList<>();
        // Each idle client has its own pool: HikariCP does not validate a connection that another has just used.
        List<HikariDataSource> ofIdle = new ArrayList<>();
        try (HikariDataSource ofBusy = pool(e, CLIENTS)) {
            for (int i = 0; i < CLIENTS; i++) {
                ofIdle.add(pool(e, 1));
                busy.add(new Client(ofBusy, busyPause, over, served));
                idle.add(new Client(ofIdle.get(i), idlePause, over, served));
            }
            busy.forEach(Thread::start);
            idle.forEach(Thread::start);
            served.await();
            Files.createFile(Path.of(folder, "jdbc"));
            List<String> told = new ArrayList<>(List.of(told("busy", busy), told("idle", idle)));
            busy.addAll(idle);
            busy.stream().flatMap(c -> c.errors.stream()).distinct().limit(5).forEach(told::add);
            return String.join("; ", told);
        } finally {
            ofIdle.forEach(HikariDataSource::close);
        }
    }

    private static String told(String kind, List<Client> all) throws InterruptedException {
        int requests = 0;
        int errors = 0;
        for (Client c : all) {
            c.join();
            requests += c.requests;
            errors += c.errors.size();
        }
        return kind + ": " + requests + " requests, " + errors + " errors";
    }
}
