package drivers;

import java.net.NetworkInterface;
import java.net.SocketException;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.List;

/** Prints the login error for each Entra ID keyword. The server must reject every LOGIN7. */
final class EntraClient {
    static int tryKeywords() throws SocketException {
        if (!NetworkInterface.networkInterfaces().flatMap(NetworkInterface::inetAddresses).allMatch(a -> a.isLoopbackAddress())) {
            System.err.println("--entra needs a network namespace with only loopback");
            return 2;
        }
        String url = "jdbc:sqlserver://%s:%s;databaseName=%s;encrypt=true;trustServerCertificate=true;loginTimeout=180"
                .formatted(System.getenv("TDS_HOST"), System.getenv("TDS_PORT"), System.getenv("TDS_DATABASE"));
        for (String mode : List.of("Default", "Integrated", "Interactive", "ManagedIdentity", "Password", "ServicePrincipal")) {
            boolean hasSecret = mode.equals("Password") || mode.equals("ServicePrincipal");
            String secret = hasSecret ? ";user=00000000-0000-0000-0000-000000000001;password=made-up" : "";
            try {
                DriverManager.getConnection(url + ";authentication=ActiveDirectory" + mode + secret).close();
                return 1;
            } catch (SQLException e) {
                System.out.println(mode + "\t" + e.getMessage().replaceAll(" ?ClientConnectionId.*", ""));
            }
        }
        return 0;
    }
}
