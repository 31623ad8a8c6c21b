using System.Net.Sockets;
using Microsoft.Data.SqlClient;

namespace Drivers;

/// <summary>The case stall/sqlclient runs the commands that a test sends. ../README.md describes them.</summary>
static class StallCases
{
    const int TimeoutSeconds = 3;

    public static IEnumerable<Case> All()
    {
        yield return new("stall/sqlclient", async e =>
        {
            var port = Endpoint.Env("TDS_STALL");
            if (port == "")
            {
                throw new Skip("TDS_STALL is not set");
            }
            using var test = new TcpClient("127.0.0.1", int.Parse(port));
            var input = new StreamReader(test.GetStream());
            var output = new StreamWriter(test.GetStream()) { AutoFlush = true };
            output.WriteLine("sqlclient");
            Commands? connection = null;
            while (await input.ReadLineAsync() is { } line)
            {
                var words = line.Split(' ', 2);
                var result = "ok";
                try
                {
                    if (words[0] == "connect")
                    {
                        connection = new(await e.Open());
                    }
                    else
                    {
                        connection!.Perform(words[0], words.Length > 1 ? words[1] : "");
                    }
                }
                catch (Exception x)
                {
                    result = $"{x.GetType().Name}: {x.Message.ReplaceLineEndings(" ")}";
                }
                output.WriteLine(result);
            }
            return "done";
        });
    }

    sealed class Commands(SqlConnection connection)
    {
        SqlTransaction? transaction;

        public void Perform(string command, string text)
        {
            switch (command)
            {
                case "begin":
                    transaction = connection.BeginTransaction();
                    break;
                case "commit":
                    var ending = transaction!;
                    transaction = null;
                    ending.Commit();
                    break;
                case "close":
                    connection.Dispose();
                    break;
                case "run" or "expire":
                    using (var statement = new SqlCommand(text, connection, transaction))
                    {
                        statement.CommandTimeout = command == "expire" ? TimeoutSeconds : 0;
                        statement.ExecuteNonQuery();
                    }
                    break;
                default:
                    throw new Broken($"no command {command}");
            }
        }
    }
}
