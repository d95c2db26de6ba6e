using Microsoft.Extensions.Logging;

namespace KvNode.Embedded;

/// <summary>The log lines that only the library writes.</summary>
internal static partial class Log
{
    [LoggerMessage(9001, LogLevel.Error, "A handler of RoleChanged has failed at the role {Role}")]
    public static partial void RoleHandlerFailed(ILogger log, Exception cause, KvNodeRole role);
}
