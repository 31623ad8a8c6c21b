using System.Collections.Concurrent;
using System.Net.NetworkInformation;
using Microsoft.Data.SqlClient;

namespace Drivers;

/// <summary>Clients for the tests in scripts/kerberos.</summary>
static class AuthenticationClient
{
    const string Id = "00000000-0000-0000-0000-000000000001";

    static string WithoutPassword(Endpoint e) => e.Connection(b =>
    {
        b.Remove("User ID");
        b.Remove("Password");
        (b.ConnectTimeout, b.CommandTimeout) = (180, 180);
    });

    /// <summary>Prints the login error for each Entra ID keyword. The server must reject every LOGIN7.</summary>
    public static async Task<int> TryEntraKeywords(Endpoint e)
    {
        if (NetworkInterface.GetAllNetworkInterfaces().Any(i => i.NetworkInterfaceType != NetworkInterfaceType.Loopback && i.GetIPProperties().UnicastAddresses.Count > 0))
        {
            Console.Error.WriteLine("--entra needs a network namespace with only loopback");
            return 2;
        }
        foreach (var mode in new[] { "Default", "Device Code Flow", "Integrated", "Interactive", "Managed Identity", "Password", "Service Principal", "Workload Identity" })
        {
            var secret = mode is "Password" or "Service Principal" ? $";User ID={Id};Password=made-up" : "";
            try
            {
                await using var c = await Endpoint.Open($"{WithoutPassword(e)};Pooling=false;Authentication=Active Directory {mode}{secret}");
                return 1;
            }
            catch (SqlException error)
            {
                Console.WriteLine($"{mode}\t{error.Errors[0].Message}");
            }
        }
        return 0;
    }

    /// <summary>
    /// Keeps a pool busy with Windows Authentication until a Unix time. Prints when the pool was full,
    /// the numbers of successful and failed calls, whether an idle connection was recovered, and the distinct errors.
    /// </summary>
    public static async Task<int> KeepPoolBusy(Endpoint e, long until)
    {
        const int workers = 8;
        var connection = $"{WithoutPassword(e)};Integrated Security=true;Max Pool Size={workers}";
        var (calls, errors) = (0, new ConcurrentBag<string>());
        foreach (var c in await Task.WhenAll(Enumerable.Range(0, workers).Select(_ => Endpoint.Open(connection))))
        {
            await c.DisposeAsync();
        }
        await using var idle = await Endpoint.Open(connection + ";Pooling=false");
        var first = idle.ClientConnectionId;
        var full = DateTimeOffset.UtcNow.ToUnixTimeSeconds();
        await Task.WhenAll(Enumerable.Range(0, workers).Select(async _ =>
        {
            while (DateTimeOffset.UtcNow.ToUnixTimeSeconds() < until)
            {
                try
                {
                    await using var c = await Endpoint.Open(connection);
                    await c.Scalar<string>("WAITFOR DELAY '00:00:00.020'; SELECT SUSER_SNAME()");
                    Interlocked.Increment(ref calls);
                }
                catch (SqlException error)
                {
                    errors.Add(error.Message);
                    await Task.Delay(20);
                }
            }
        }));
        try
        {
            await idle.Scalar<string>("SELECT SUSER_SNAME()");
        }
        catch (SqlException error)
        {
            errors.Add("idle connection: " + error.Message);
        }
        Console.WriteLine($"{full} {calls} {errors.Count} recovered={idle.ClientConnectionId != first} {string.Join("; ", errors.Distinct())}");
        return 0;
    }
}
