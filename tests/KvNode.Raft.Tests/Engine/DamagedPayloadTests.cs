using KvNode.Raft.Core;
using KvNode.Raft.Engine;
using KvNode.Testing;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>The payloads of frames and snapshots, with damage that no checksum has found.</summary>
public sealed class DamagedPayloadTests
{
    private const int Inputs = 500;

    [Fact]
    [Trait("Soak", "Parsers")]
    public void PayloadsAreReadAsWhatTheyAreOrRefused() => Fuzz.Run(nameof(PayloadsAreReadAsWhatTheyAreOrRefused), random =>
    {
        var members = Membership.OfVoters((1ul, "a:1"), (2ul, "b:2"), (3ul, "c:3"));
        var change = new ConfigurationChange(
            ChangeTransition.JointImplicit, [new(MembershipChangeKind.AddVoter, 4, "d:4"), new(MembershipChangeKind.Demote, 1, "")]);
        var joint = members.TryApply(change, out _)!;
        var state = new EngineState();
        state.SetMembership(joint);
        _ = state.TryExecute(new EntryPart(1, 2, 3, default), index: 4);

        Feed([members.Encode(), joint.Encode()], static bytes => Assert.Equal(bytes, Membership.Decode(bytes).Encode()));
        Feed([change.Encode()], static bytes => Assert.Equal(bytes, ConfigurationChange.Decode(bytes).Encode()));
        Feed([state.Encode().ToArray()], static bytes => EngineState.Decode(bytes).Encode());
        var request = new ClusterAsk(AskKind.Replace, 1, 2, "a:1", "b:2").ToRequest(from: 1, isMember: true);
        Fuzz.Feed(random, [request.Body.ToArray()], Inputs, bytes => ClusterAsk.TryRead(request with { Body = bytes }, out _));

        void Feed(byte[][] samples, Action<byte[]> read) => Fuzz.Feed(random, samples, Inputs, bytes =>
        {
            try
            {
                read(bytes);
            }
            catch (FormatException)
            {
                // As it should be.
            }
        });
    });
}
