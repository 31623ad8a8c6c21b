using Dapper;
using Microsoft.Data.SqlClient;
using Microsoft.EntityFrameworkCore;

namespace Drivers;

/// <summary>Clients that go on while the nodes behind them come and go; TDS_FLEET in ../README.md.</summary>
static class FleetCases
{
    const int Clients = 5; // of each kind

    public static IEnumerable<Case> All()
    {
        yield return new("fleet/clients", async e =>
        {
            var folder = Endpoint.Env("TDS_FLEET");
            if (folder == "")
            {
                throw new Skip("nobody restarts the endpoint");
            }
            var over = Path.Combine(folder, "over");
            // Busy ones take connections from the driver's pool, idle ones keep theirs, with a setting.
            var busy = Enumerable.Range(0, Clients).Select(i => new Client(n => Ask(e, i, n), () => Math.Min(2000, -200 * Math.Log(1 - Random.Shared.NextDouble())))).ToArray();
            var idle = Enumerable.Range(1000, Clients).Select(i => new Client(new Kept(e, i).Ask, () => Random.Shared.Next(2000, 12_000))).ToArray();
            var all = busy.Concat(idle).ToArray();
            var ended = Task.WhenAll(all.Select(c => c.Run(over)));
            await Task.WhenAny(ended, Task.WhenAll(all.Select(c => c.Served.Task)));
            await File.WriteAllTextAsync(Path.Combine(folder, "dotnet"), "");
            await ended;
            return string.Join("; ", [Told("busy", busy), Told("idle", idle), .. all.SelectMany(c => c.Errors).Distinct().Take(5)]);
        });
    }

    static string Told(string kind, Client[] all) => $"{kind}: {all.Sum(c => c.Requests)} requests, {all.Sum(c => c.Errors.Count)} errors";

    /// <summary>Asks by SqlClient, Dapper or EF Core, without EF's retries.</summary>
    static async Task Ask(Endpoint e, int client, int number)
    {
        int got;
        // By default, the pool repeats the error of one interrupted login for 5 s, without contacting a node.
        await using var c = new SqlConnection(e.Connection(b => b.PoolBlockingPeriod = PoolBlockingPeriod.NeverBlock));
        if (client % 3 == 0)
        {
            await c.OpenAsync();
            got = await c.Scalar<int>("SELECT @a", ("@a", number));
        }
        else if (client % 3 == 1)
        {
            got = await c.QuerySingleAsync<int>("SELECT @number", new { number });
        }
        else
        {
            await using var db = new DbContext(new DbContextOptionsBuilder().UseSqlServer(c).Options);
            got = (await db.Database.SqlQuery<int>($"SELECT {number} AS Value").ToListAsync()).Single();
        }
        Check(got == number);
    }

    static void Check(bool right)
    {
        if (!right)
        {
            throw new Broken("a wrong answer");
        }
    }

    /// <summary>A connection that stays open, with a setting of its own.</summary>
    sealed class Kept(Endpoint e, int setting)
    {
        SqlConnection? connection;

        public async Task Ask(int number)
        {
            if (connection is null)
            {
                connection = await e.Open();
                await connection.Do($"SET LOCK_TIMEOUT {setting}");
            }
            try
            {
                Check(await connection.Scalar<int>("SELECT @@LOCK_TIMEOUT") == setting);
            }
            catch
            {
                connection.Dispose();
                connection = null;
                throw;
            }
        }
    }

    /// <summary>Asks, pauses and tries nothing twice.</summary>
    sealed class Client(Func<int, Task> ask, Func<double> pause)
    {
        public readonly TaskCompletionSource Served = new();
        public readonly List<string> Errors = [];
        public int Requests;

        public async Task Run(string over)
        {
            while (!File.Exists(over))
            {
                Requests++;
                try
                {
                    await ask(Requests);
                    Served.TrySetResult();
                }
                catch (Exception x)
                {
                    Errors.Add(Format.Error(x));
                }
                await Task.Delay(TimeSpan.FromMilliseconds(pause()));
            }
        }
    }
}
