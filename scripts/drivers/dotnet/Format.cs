using System.Data;
using System.Data.Common;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Microsoft.Data.SqlClient;

namespace Drivers;

/// <summary>Renders what the driver gives, so that two runs can be compared.</summary>
static class Format
{
    /// <summary>Length above which a value is shown by length and hash.</summary>
    const int Long = 200;

    public static string Value(object? v) => v switch
    {
        null or DBNull => "NULL",
        string s => s.Length > Long ? $"text({s.Length},{Hash(Encoding.UTF8.GetBytes(s))})" : $"\"{s}\"",
        byte[] b => b.Length > Long ? $"bytes({b.Length},{Hash(b)})" : "0x" + Convert.ToHexString(b),
        DateTime t => t.ToString("yyyy-MM-ddTHH:mm:ss.FFFFFFF", CultureInfo.InvariantCulture),
        DateTimeOffset t => t.ToString("yyyy-MM-ddTHH:mm:ss.FFFFFFFzzz", CultureInfo.InvariantCulture),
        IFormattable f => $"{v.GetType().Name}:{f.ToString(null, CultureInfo.InvariantCulture)}",
        _ => $"{v.GetType().Name}:{v}",
    };

    /// <summary>A field's value; .NET's decimal has 28 digits, the driver's own type all 38.</summary>
    static object Field(DbDataReader r, int i) =>
        r is SqlDataReader s && s.GetDataTypeName(i) == "decimal" && !s.IsDBNull(i) ? s.GetSqlDecimal(i).ToString() : r.GetValue(i);

    public static string Hash(byte[] b) => Convert.ToHexString(SHA256.HashData(b)[..8]);

    public static string Error(Exception x) => x switch
    {
        SqlException s => string.Join(" ", s.Errors.Cast<SqlError>().Select(Message)),
        Broken or Skip => x.Message,
        _ when x.InnerException is { } inner => $"{x.GetType().Name}: {x.Message} <- {Error(inner)}",
        _ => $"{x.GetType().Name}: {x.Message}",
    };

    public static string Message(SqlError e) =>
        $"{(e.Class > 10 ? "error" : "info")}({e.Number},state {e.State},class {e.Class},line {e.LineNumber},proc \"{e.Procedure}\",\"{WithoutGeneratedNames(e.Message)}\")";

    /// <summary>The generated name of a constraint differs in each run, and a table type cannot name its key.</summary>
    static string WithoutGeneratedNames(string message) =>
        System.Text.RegularExpressions.Regex.Replace(message, @"\b(PK|UQ|CK|FK|DF)__\S*__[0-9A-F]{8,16}\b", "$1__generated");

    /// <summary>
    /// All result sets of a reader: columns with their types, then rows. They are not read by ReadAsync, which in
    /// SqlClient 7.1 fails where a character of a long text lies in two packets.
    /// </summary>
    public static async Task<string> Results(DbDataReader r)
    {
        var text = new StringBuilder();
        do
        {
            if (r.FieldCount == 0)
            {
                continue;
            }
            text.Append(text.Length > 0 ? " [" : "[");
            for (var i = 0; i < r.FieldCount; i++)
            {
                text.Append(i > 0 ? "," : "").Append(r.GetName(i)).Append(':').Append(r.GetDataTypeName(i));
            }
            while (r.Read())
            {
                text.Append(" (");
                for (var i = 0; i < r.FieldCount; i++)
                {
                    text.Append(i > 0 ? "," : "").Append(Value(Field(r, i)));
                }
                text.Append(')');
            }
            text.Append(']');
        }
        while (await r.NextResultAsync());
        return text.ToString();
    }
}
