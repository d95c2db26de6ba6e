using System.Text;
using System.Text.RegularExpressions;

namespace KvNode.Testing;

/// <summary>The output of <c>--parse-snapshot</c>.</summary>
public static partial class ExportedCommands
{
    /// <summary>Leaves out the script that raises the revisions, so that the commands for the data remain.</summary>
    public static byte[] OfData(byte[] output) => Encoding.Latin1.GetBytes(RevisionScript().Replace(Encoding.Latin1.GetString(output), ""));

    [GeneratedRegex(@"\*4\r\n\$4\r\nEVAL\r\n\$\d+\r\nif pcall\(redis\.acl_check_cmd,'RAISEREV'[^\r]*\r\n\$1\r\n0\r\n\$\d+\r\n\d+\r\n", RegexOptions.None, matchTimeoutMilliseconds: 60_000)]
    private static partial Regex RevisionScript();
}
