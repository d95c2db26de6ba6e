namespace KvNode.Testing;

/// <summary>A class with <c>[Collection&lt;Timing&gt;]</c> needs the wall clock, or the machine for itself. It runs alone, after the others.</summary>
[CollectionDefinition(DisableParallelization = true)]
[Trait("Kind", nameof(Timing))]
public sealed class Timing;
