namespace KvNode.Shards.Records;

/// <summary>A feature with commands of its own on the links between shards.</summary>
internal interface IShardService
{
    ShardCommand[] LinkCommands { get; }
}
