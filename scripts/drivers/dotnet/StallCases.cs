using Microsoft.Data.SqlClient;

namespace Drivers;

/// <summary>After a timeout in a full pool, a commit fails and leaves the connection usable. TDS_STALL is an address that begins and ends the stall, and checks what is stored.</summary>
static class StallCases
{
    const int TimeoutSeconds = 3, TimeoutExpired = -2, IncompleteTransaction = 50044;

    public static IEnumerable<Case> All()
    {
        yield return new("stall/sqlclient", async e =>
        {
            var address = Endpoint.Env("TDS_STALL");
            if (address == "")
            {
                throw new Skip("TDS_STALL is not set");
            }
            using var http = new HttpClient(new HttpClientHandler { UseProxy = false });
            async Task Control(string step) => (await http.PostAsync($"{address}/{step}", null)).EnsureSuccessStatusCode();
            await using var c = await e.Open();
            foreach (var abort in new[] { "OFF", "ON" })
            {
                await c.Do($"SET XACT_ABORT {abort}");
                using (var browse = c.BeginTransaction())
                {
                    await Control("begin");
                    Expect(TimeoutExpired, () => Execute(browse, "EXEC dbo.list_entries 0", TimeoutSeconds));
                    await Control("end");
                    Expect(IncompleteTransaction, browse.Commit);
                }
                using var next = c.BeginTransaction();
                Execute(next, "INSERT entries VALUES (1)", 0);
                Execute(next, "INSERT entries VALUES (1)", 0);
                await Control("written");
                next.Commit();
                await Control("committed");
            }
            return "stayed connected";
        });
    }

    static void Execute(SqlTransaction transaction, string text, int timeoutSeconds)
    {
        using var command = new SqlCommand(text, transaction.Connection, transaction) { CommandTimeout = timeoutSeconds };
        command.ExecuteNonQuery();
    }

    static void Expect(int number, Action call)
    {
        try
        {
            call();
        }
        catch (SqlException x) when (x.Number == number)
        {
            return;
        }
        throw new Broken($"no error {number}");
    }
}
