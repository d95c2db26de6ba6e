using System.Reflection;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Testing;
using Xunit;

namespace KvNode.Tidy;

/// <summary>A serving cluster is at <see cref="ClusterLevel.Minimum"/> or above, so a branch for a lower present level is dead. When a release raises
/// the minimum, this test lists the branches to delete. A branch on an entry's level stays, because old entries still replay.</summary>
/// <remarks>Code that waits for the minimum level asks <see cref="NodeStatus.IsBelowLevelMin"/>.</remarks>
public sealed class MinimumLevelTests
{
    /// <summary>Each way to the cluster's present level begins at one of these.</summary>
    private static readonly MethodBase[] PresentLevel =
    [
        GetterOf<IConsensusEngine>(nameof(IConsensusEngine.ClusterLevel)),
        GetterOf<RaftEngine>(nameof(RaftEngine.ClusterLevel)),
        GetterOf<NodeStatus>(nameof(NodeStatus.Level)),
        GetterOf<IFeatureHost>(nameof(IFeatureHost.Level)),
    ];

    [Fact]
    public void NoComparisonOfThePresentLevelAlwaysHasTheSameResult()
    {
        var types = Directory.GetFiles(AppContext.BaseDirectory, "*.dll").Select(static file => Path.GetFileNameWithoutExtension(file))
            .Where(static name => name == "kvnode" || Directory.Exists(Path.Combine(Repository.Root, "src", name)))
            .SelectMany(static name => Assembly.Load(name).GetTypes()).ToList();
        Assert.Contains(typeof(Server.Limits), types);
        Assert.Contains(typeof(ClusterLevel), types);

        SourceTree.ExpectNone(Decided(types).Select(static method => $"{method.DeclaringType!.FullName}.{method.Name} asks for a present level below the minimum"));
    }

    [Fact]
    public void TheRuleFindsEachFormOfSuchAComparison()
    {
        var found = Decided([typeof(Dead), .. typeof(Dead).GetNestedTypes(BindingFlags.NonPublic)]).Select(static method => method.Name).Order(StringComparer.Ordinal);
        Assert.Equal(["Above", "AtLeast", "Below", "Equal", "IsOld", "Lifted", "MoveNext", "Pattern", "Reversed", "ThroughProperty"], found);
    }

    [Fact]
    public void TheRuleLeavesEntriesAndHigherLevelsAlone() => Assert.Empty(Decided([typeof(Alive)]));

    private static MethodInfo GetterOf<T>(string property) => typeof(T).GetProperty(property)!.GetMethod!;

    /// <summary>Level 0 means that a node is in no cluster yet.</summary>
    private static IEnumerable<MethodBase> Decided(IEnumerable<Type> types) => new ValueFlow(types).ComparisonsOf(PresentLevel)
        .Where(static comparison => comparison is { Constant: > 0, SameFrom: <= ClusterLevel.Minimum }).Select(static comparison => comparison.Method);

    internal sealed class Dead(IFeatureHost host, IConsensusEngine engine)
    {
        private int Level => engine.ClusterLevel;

        public static bool Lifted(IFeatureHost? absent) => absent?.Level < ClusterLevel.Fourth;

        public bool AtLeast() => host.Level >= ClusterLevel.Minimum;

        public bool Below() => engine.ClusterLevel < ClusterLevel.Minimum;

        public bool Above() => host.Level > ClusterLevel.Minimum - 1;

        public bool Equal() => host.Level == ClusterLevel.Third;

        public bool Reversed() => ClusterLevel.Minimum <= host.Level;

        public bool Pattern() => engine.Status is { LeaderId: not 0, Level: >= ClusterLevel.Fourth };

        public bool ThroughProperty() => Level >= ClusterLevel.Second;

        public bool ThroughParameter() => IsOld(host.Level);

        public async Task<bool> ThroughVariableAsync()
        {
            var level = host.Level;
            await Task.Yield();
            return level < ClusterLevel.Fifth;
        }

        private static bool IsOld(int level) => level < ClusterLevel.Fifth;
    }

    internal sealed class Alive(IFeatureHost host)
    {
        public static bool OfEntry(EntryStamp stamp) => stamp.Level >= ClusterLevel.Fourth;

        public bool OfNextLevel() => host.Level >= ClusterLevel.Minimum + 1 || host.Level > ClusterLevel.Minimum || host.Level == ClusterLevel.Minimum;

        public bool Reversed() => ClusterLevel.Minimum < host.Level;

        public bool OfRow(CommandSpec row) => row.Level <= ClusterLevel.First || row.Level <= host.Level;

        public bool OfEither(EntryStamp stamp, bool isLogged) => (isLogged ? stamp.Level : host.Level) >= ClusterLevel.Fourth;

        public bool OfBoth(EntryStamp stamp) => IsOld(stamp.Level) || IsOld(host.Level);

        private static bool IsOld(int level) => level < ClusterLevel.Fifth;
    }
}
