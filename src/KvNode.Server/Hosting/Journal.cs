using System.Text;
using KvNode.Native;

namespace KvNode.Server.Hosting;

/// <summary>Gives each line its syslog priority, such as <c>&lt;4&gt;</c>, if standard error is systemd's journal. See sd-daemon(3).</summary>
internal static class Journal
{
    /// <summary>A child of a service inherits the variable even if its standard error goes elsewhere.</summary>
    private static readonly bool IsStandardError = Environment.GetEnvironmentVariable("JOURNAL_STREAM") is { } stream
        && FileStatus.Of(Linux.STDERR_FILENO) is { } status
        && stream == $"{status.Device}:{status.Inode}";

    /// <param name="lines">Without a line feed at the end.</param>
    public static string WithPriority(LogLevel level, string lines) =>
        IsStandardError ? PrefixOf(level) + lines.Replace("\n", "\n" + PrefixOf(level), StringComparison.Ordinal) : lines;

    /// <param name="lines">With a line feed at the end.</param>
    public static byte[] WithPriority(LogLevel level, byte[] lines) =>
        IsStandardError ? Encoding.UTF8.GetBytes(WithPriority(level, Encoding.UTF8.GetString(lines.AsSpan(..^1))) + '\n') : lines;

    private static string PrefixOf(LogLevel level) => level switch
    {
        LogLevel.Trace or LogLevel.Debug => "<7>",
        LogLevel.Information => "<6>",
        LogLevel.Warning => "<4>",
        LogLevel.Error => "<3>",
        _ => "<2>",
    };
}
