using KvNode.Commands.Table;

namespace KvNode.Transfer.Shards;

/// <summary>Several clusters form one Redis Cluster. The steps of this feature change the <see cref="SlotTable"/>, which every command obeys.</summary>
internal sealed class ShardsFeature : IFeature
{
    public static CommandSpec[] Commands =>
    [
    ];

    public static CommandSpec[] NodeCommands =>
    [
    ];
}
