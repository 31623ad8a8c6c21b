using System.Collections.Concurrent;
using System.Diagnostics;
using DbUp;
using DbUp.Engine;
using Hangfire;
using Hangfire.Logging;
using Hangfire.SqlServer;

namespace Drivers;

/// <summary>Tools that compete for a pool with fewer connections than they open. The cases need TDS_CONTENTION.</summary>
static class ContentionCases
{
    const int Workers = 24, Jobs = 48, Competitors = 8;

    public static IEnumerable<Case> All() => Endpoint.Env("TDS_CONTENTION") == "" ? [] :
        [new("contention/hangfire", LockingJobs, "hangfire"), new("contention/dbup", Deployment, "dbup", "procedures")];

    static async Task<string> LockingJobs(Endpoint e)
    {
        var log = new ErrorLog();
        LogProvider.SetCurrentLogProvider(log);
        var storage = new SqlServerStorage(e.Connection(), new SqlServerStorageOptions { SchemaName = Suite.Prefix + "_locking" });
        var client = new BackgroundJobClient(storage);
        var ids = Enumerable.Range(0, Jobs).Select(i => client.Enqueue(() => LockingJob(i))).ToList();
        var clock = Stopwatch.StartNew();
        using var server = new BackgroundJobServer(new BackgroundJobServerOptions { WorkerCount = Workers }, storage);
        using var monitor = storage.GetConnection();
        foreach (var id in ids)
        {
            while (log.Errors.IsEmpty && monitor.GetStateData(id)?.Name != "Succeeded")
            {
                await Task.Delay(100);
            }
        }
        await Console.Error.WriteLineAsync($"the jobs took {clock.Elapsed.TotalSeconds:F1} s");
        return log.Errors.TryPeek(out var error) ? throw new Broken(error) : $"{Jobs} jobs";
    }

    /// <summary>Hangfire holds the job's own lock on one connection, while the job uses another.</summary>
    [DisableConcurrentExecution("job:{0}", 60)]
    public static async Task LockingJob(int number)
    {
        await Task.Delay(500);
        await using var c = await Endpoint.Open(new Endpoint().Connection());
        await c.Scalar<int>("SELECT @n", ("@n", number));
    }

    /// <summary>Collects the exceptions that Hangfire would hide by retrying.</summary>
    sealed class ErrorLog : ILogProvider, ILog
    {
        public readonly ConcurrentQueue<string> Errors = new();

        public ILog GetLogger(string name) => this;

        public bool Log(LogLevel level, Func<string>? message, Exception? exception = null)
        {
            if (exception != null)
            {
                Errors.Enqueue($"{message?.Invoke()}: {exception.Message}");
            }
            return true;
        }
    }

    /// <summary>Deploys without a transaction, so that other clients can take the connection between batches.</summary>
    static async Task<string> Deployment(Endpoint e)
    {
        const string journal = Suite.Prefix + "_deployments", table = Suite.Prefix + "_deployed", procedure = Suite.Prefix + "_touch";
        const string drop = $"DROP PROCEDURE IF EXISTS {procedure}; DROP TABLE IF EXISTS {journal}; DROP TABLE IF EXISTS {table}";
        await using var c = await e.Open();
        await c.Do(drop);
        await c.Do($"CREATE TABLE {table} (version int NOT NULL); INSERT INTO {table} (version) VALUES (0)");
        var scripts = Enumerable.Range(1, 9).Select(i => new SqlScript($"{i}", $"""
            SET NOCOUNT ON
            GO
            DROP PROCEDURE IF EXISTS {procedure}
            GO
            CREATE PROCEDURE {procedure} AS IF @@ROWCOUNT < 0 OR @@ERROR <> 0 RETURN; UPDATE {table} SET version = {i}
            """));
        using var deployed = new CancellationTokenSource();
        var others = await Task.WhenAll(Enumerable.Range(0, Competitors).Select(_ => e.Open()));
        var load = Task.WhenAll(others.Select(other => Task.Run(async () =>
        {
            await using (other)
            {
                while (!deployed.IsCancellationRequested)
                {
                    await other.Do("WAITFOR DELAY '00:00:00.005'");
                }
            }
        })));
        var result = DeployChanges.To.SqlDatabase(e.Connection()).WithScripts(scripts).JournalToSqlTable("dbo", journal).LogToNowhere().Build().PerformUpgrade();
        await deployed.CancelAsync();
        await load;
        if (!result.Successful)
        {
            throw result.Error;
        }
        var version = await c.Scalar<int>($"EXEC {procedure}; SELECT version FROM {table}");
        await c.Do(drop);
        return $"{result.Scripts.Count()} scripts, version {version}";
    }
}
