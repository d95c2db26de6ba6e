namespace KvNode.Shards.Tool;

/// <summary>The flags that a member of a shard needs, and a client of its data port. No log has them, so each node is asked.</summary>
/// <param name="Archive">Its <c>--backup-to</c>; empty for none.</param>
internal sealed record NodeFlags(string Address, string Archive)
{
    public bool IsClusterMode { get; private init; }

    public bool HasMeet { get; private init; }

    /// <summary>The node has a <c>--backup-key-file</c>. No reply shows which key that is.</summary>
    public bool HasKey { get; private init; }

    /// <summary>The address of a client that has used a spread key at its data port. Empty: none has.</summary>
    public string DataPortClient { get; private init; } = "";

    /// <inheritdoc cref="NodeCalls.Ask" path="/exception"/>
    public static NodeFlags Read(NodeCalls calls, string address)
    {
        var flags = calls.Ask(address, "CONFIG", "GET", "backup-to", "backup-key-file", "meet");
        var info = calls.Ask(address, "INFO", "cluster");
        return new NodeFlags(address, ByteText.Decode(flags.ValueOf("backup-to") ?? ""))
        {
            IsClusterMode = info.Field("cluster_enabled") == "1",
            HasMeet = flags.ValueOf("meet") is [_, ..],
            HasKey = flags.ValueOf("backup-key-file") is [_, ..],
            DataPortClient = info.Field("cluster_data_port_client") ?? "",
        };
    }

    /// <param name="model">A node that has an archive.</param>
    /// <returns>Null: this node's keys get as good a backup.</returns>
    public string? BackupDifferenceTo(NodeFlags model)
    {
        if (Archive.TrimEnd('/') != model.Archive.TrimEnd('/'))
        {
            return $"{Address} has {(Archive.Length == 0 ? "no --backup-to" : $"--backup-to {Archive}")}, and {model.Address} has {model.Archive}";
        }

        return model.HasKey && !HasKey ? $"{Address} has no --backup-key-file, and {model.Address} has one" : null;
    }
}
