using KvNode.Archive.Stores;
using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;

namespace KvNode.Server.Options;

/// <summary>The task that the user gave the program.</summary>
internal closed record Invocation
{
    public sealed record RunNode(NodeOptions Options) : Invocation;

    /// <param name="File">A path, or <c>-</c> for standard input.</param>
    /// <param name="Slots">Null: all.</param>
    public sealed record ParseSnapshot(string File, SnapshotDialect Dialect, SlotSet? Slots = null) : Invocation;

    /// <param name="DataDirectory">Or an archive, to which the properties apply.</param>
    /// <param name="LogDirectory">Equal to the data directory unless set.</param>
    public sealed record Check(string DataDirectory, string LogDirectory) : Invocation
    {
        /// <summary>Null: all.</summary>
        public string? History { get; init; }

        public string KeyFile { get; init; } = "";

        public S3Addressing Addressing { get; init; }

        public bool AllowsUnencrypted { get; init; }
    }

    /// <param name="LogDirectory">Equal to the data directory unless set.</param>
    /// <param name="Advertise">The node's address from then on.</param>
    public sealed record Recover(string DataDirectory, string LogDirectory, string Advertise) : Invocation;

    /// <param name="LogDirectory">Equal to the data directory unless set.</param>
    public sealed record Salvage(string DataDirectory, string LogDirectory, string Target) : Invocation;

    public sealed record Claim(string DataDirectory) : Invocation;

    /// <param name="LogDirectory">Equal to the data directory unless set.</param>
    /// <param name="Members">The addresses of <c>--join</c>, without the node's own.</param>
    public sealed record SetAside(string DataDirectory, string LogDirectory, string[] Members) : Invocation;

    public sealed record Restore(RestoreOptions Options) : Invocation;

    public sealed record ListLog(LogQuery Query) : Invocation;

    /// <param name="File">A directory, for all shards.</param>
    public sealed record Backup(ServerAddress Server, string File, bool IsOfAllShards, bool IsOfOneShard) : Invocation;

    /// <param name="Wait">For the connection and the reply together; zero is for ever.</param>
    public sealed record Cli(ServerAddress Server, string[] Command, TimeSpan Wait) : Invocation;

    /// <param name="Password">Of the source; empty for none.</param>
    public sealed record MoveSlots(ListenAddress Source, ListenAddress Target, string Password) : Invocation;

    /// <param name="Password">For the one server that asks for a password which its address lacks.</param>
    public sealed record Compare(string First, string Second, bool IsOneMaster, string? Password) : Invocation;

    /// <param name="Words">The words after the subcommand. They are not checked yet, because their parser is in the project Transfer.</param>
    public sealed record Sync(string[] Words, Func<string, string?> Environment) : Invocation;

    /// <summary>A tool of a feature.</summary>
    /// <param name="Run">Returns the exit code.</param>
    public sealed record Tool(Func<int> Run) : Invocation;

    /// <summary>Text for standard output; exit code 0.</summary>
    public sealed record Say(string Text) : Invocation;

    /// <summary>Text for standard error; exit code <see cref="ExitCodes.Usage"/>.</summary>
    /// <param name="ShowsCliUsage">The reason ends with the usage of <c>kvnode cli</c>. A tool that borrows that parser shows its own instead.</param>
    public sealed record Refuse(string Reason, bool ShowsCliUsage = false) : Invocation;
}
