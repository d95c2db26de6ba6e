using KvNode.Commands.Scripting;
using KvNode.Scripts;

namespace KvNode.Server.Hosting;

/// <summary>Writes the lines of <c>redis.log</c>, and defects of the interpreter, to the node's log.</summary>
internal static class ScriptLog
{
    public static void Connect(ScriptRunner scripts, ILogger log)
    {
        scripts.DefectFound += defect => Log.ScriptDefect(log, defect);
        scripts.LogLevel = Enum.GetValues<ScriptLogLevel>().FirstOrDefault(level => log.IsEnabled(LevelOf(level)), ScriptLogLevel.Warning);
        scripts.Logged = (ofScript, user, line) =>
        {
            var level = LevelOf(ofScript);
            Log.ScriptLine(log, level, user, line);
        };
    }

    private static LogLevel LevelOf(ScriptLogLevel level) => level switch
    {
        ScriptLogLevel.Warning => LogLevel.Warning,
        ScriptLogLevel.Notice => LogLevel.Information,
        _ => LogLevel.Debug,
    };
}
