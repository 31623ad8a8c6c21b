using Microsoft.Data.SqlClient;

namespace Drivers;

static class LoginCases
{
    public static IEnumerable<Case> All()
    {
        yield return new("login/encrypt-off", _ => throw new Skip("the driver always encrypts the login"));
        foreach (var mode in new[] { "login", "on", "strict" })
        {
            yield return new($"login/encrypt-{mode}", e =>
            {
                if (!e.Modes.Contains(mode))
                {
                    throw new Skip("the endpoint does not offer encryption mode " + mode);
                }
                return LogIn(e, b =>
                {
                    e.Mode(b, mode);
                    if (mode == "strict")
                    {
                        b.HostNameInCertificate = e.CertificateName;
                    }
                });
            });
        }
        yield return new("login/second-user", e =>
        {
            if (e.User2 == "")
            {
                throw new Skip("TDS_USER2 is not set");
            }
            return LogIn(e, b => (b.UserID, b.Password, b.InitialCatalog) = (e.User2, e.Password2, e.Database2));
        });
        yield return new("login/no-database", e => LogIn(e, b => b.Remove("Initial Catalog")));
        yield return new("login/wrong-password", e => Sql.Refused(() => LogIn(e, b => b.Password = "not-" + e.Password)));
        yield return new("login/wrong-password-after-good", async e =>
            await LogIn(e, _ => { }) + " " + await Sql.Refused(() => LogIn(e, b => b.Password = "not-" + e.Password)));
        yield return new("login/unknown-user", e => Sql.Refused(() => LogIn(e, b => b.UserID = "no_such_user")));
        yield return new("login/unknown-database", e => Sql.Refused(() => LogIn(e, b => b.InitialCatalog = "no_such_database")));
        yield return new("login/packet-size-512", e => LogIn(e, b => b.PacketSize = 512));
        yield return new("login/packet-size-32767", e => LogIn(e, b => b.PacketSize = 32767));
        yield return new("login/read-only-intent", e => LogIn(e, b => b.ApplicationIntent = ApplicationIntent.ReadOnly));
        yield return new("login/multi-subnet-failover", e => LogIn(e, b => b.MultiSubnetFailover = true));
        yield return new("login/kerberos", Kerberos);
        yield return new("login/server-version", async e =>
        {
            await using var c = await e.Open();
            return $"{c.ServerVersion} packets of {c.PacketSize}";
        });
    }

    /// <summary>Logs in TDS_KERBEROS times with the tickets in KRB5CCNAME, and returns the login names.</summary>
    static async Task<string> Kerberos(Endpoint e)
    {
        if (!int.TryParse(Endpoint.Env("TDS_KERBEROS"), out var logins))
        {
            throw new Skip("TDS_KERBEROS is not set");
        }
        var names = new List<string>();
        while (names.Count < logins)
        {
            await using var c = await Endpoint.Open(e.Connection(b =>
            {
                b.Remove("User ID");
                b.Remove("Password");
                (b.IntegratedSecurity, b.Pooling, b.ConnectTimeout, b.CommandTimeout) = (true, false, 180, 180);
            }));
            names.Add(await c.Scalar<string>("SELECT SUSER_SNAME()"));
        }
        return string.Join(" ", names);
    }

    /// <summary>Logs in, sends a request of several packets and asks where that went.</summary>
    static async Task<string> LogIn(Endpoint e, Action<SqlConnectionStringBuilder> change)
    {
        await using var c = await Endpoint.Open(e.Connection(b => { b.Pooling = false; b.ConnectRetryCount = 0; change(b); }));
        return await c.Ask("SELECT DB_NAME() AS db, SUSER_SNAME() AS who, LEN(@s) AS length", ("@s", Sql.Letters(3900)));
    }
}
