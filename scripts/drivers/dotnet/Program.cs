// Runs the driver cases with Microsoft.Data.SqlClient, Dapper and EF Core
// against a TDS endpoint and prints a line for each: its name, a tab, what was
// seen. Arguments are prefixes of the cases to run. Exit status 1: a case failed.
using Drivers;

if (args is ["--failover", var connection])
{
    FailoverClient.Run(connection);
    return 0;
}
if (args is ["--writers"])
{
    WritersClient.Run();
    return 0;
}
var endpoint = new Endpoint();
if (endpoint.User == "")
{
    Console.Error.WriteLine("dotnet: TDS_USER is not set");
    return 2;
}
if (args is ["--entra"])
{
    return await AuthenticationClient.TryEntraKeywords(endpoint);
}
if (args is ["--busy-until", var until])
{
    return await AuthenticationClient.KeepPoolBusy(endpoint, long.Parse(until));
}
if (args is ["--trips"])
{
    TripsClient.Serve(endpoint);
    return 0;
}
IEnumerable<Case> cases =
[
    .. LoginCases.All(), .. SharedCases.All(), .. ParameterCases.All(), .. TransactionCases.All(), .. PreparedCases.All(), .. BulkCases.All(),
    .. TableValueCases.All(), .. TableCases.All(), .. LargeCases.All(), .. SchemaCases.All(), .. PoolCases.All(), .. MarsCases.All(), .. RestartCases.All(), .. StallCases.All(), .. FleetCases.All(), .. CancelCases.All(), .. EfCases.All(), .. ToolCases.All(), .. ContentionCases.All(), .. PatternCases.All(),
];
return await Suite.Run(endpoint, cases, args);
