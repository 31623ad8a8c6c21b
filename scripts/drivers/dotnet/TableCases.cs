using Microsoft.Data.SqlClient;

namespace Drivers;

/// <summary>Clients that leave #tables behind, as tables.sql describes.</summary>
static class TableCases
{
    const int Clients = 6;

    public static IEnumerable<Case> All() => [new Case("tables/sqlclient", TakeTurns)];

    static async Task<string> TakeTurns(Endpoint e)
    {
        var folder = Path.GetDirectoryName(Endpoint.Env("TDS_CASES", "../cases.sql"))!;
        var script = await File.ReadAllTextAsync(Path.Combine(folder, "tables.sql"));
        List<SqlConnection> clients = [];
        List<string> seen = [];
        try
        {
            while (clients.Count < Clients)
            {
                clients.Add(await e.Open());
            }
            foreach (var paragraph in script.Split("\n\n"))
            {
                for (var i = 0; i < Clients; i++)
                {
                    await TakeTurn(clients[i], i, paragraph, seen);
                }
            }
        }
        finally
        {
            clients.ForEach(c => c.Dispose());
        }
        var all = string.Join(" ", seen);
        return seen.Count(s => s.Contains("intact")) == Clients ? all : throw new Broken("tables were changed or lost: " + all);
    }

    static async Task TakeTurn(SqlConnection c, int client, string paragraph, List<string> seen)
    {
        SqlTransaction? transaction = null;
        foreach (var line in paragraph.Split('\n', StringSplitOptions.RemoveEmptyEntries).Where(l => !l.StartsWith("--", StringComparison.Ordinal)))
        {
            switch (line)
            {
                case "begin":
                    transaction = c.BeginTransaction();
                    break;
                case "commit":
                    await transaction!.CommitAsync();
                    break;
                case "rollback":
                    await transaction!.RollbackAsync();
                    break;
                default:
                    seen.Add(await Run(c, transaction, client, line));
                    break;
            }
        }
    }

    static async Task<string> Run(SqlConnection c, SqlTransaction? transaction, int client, string line)
    {
        await using var command = line.Contains('?') ? c.Command(line.Replace("?", "@client"), ("@client", client)) : c.Command(line);
        command.Transaction = transaction;
        try
        {
            return await command.Report();
        }
        catch (SqlException x)
        {
            return Format.Error(x);
        }
    }
}
