using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Text;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Transfer.Mirrors;

/// <summary>When the other site has last called this one. A cluster that may be a copy asks for it, and so learns whether its original runs. Any thread.</summary>
/// <remarks>ON THE WIRE. The question is a message with only the prefix. <see cref="MirrorHeader.From"/> of the answer is 1 more than the milliseconds for which the site
/// has heard no call, and <see cref="MirrorHeader.To"/> 1 more than the age of the last call. Each is 0 if it is not known.
/// A member answers <c>mirror.called PREFIX</c> with these two as <c>i64</c>, little-endian.</remarks>
internal sealed class MirrorCalls
{
    // A caller asks for news ten times a second, and pauses for 10 seconds at most after a failure.
    private const int SilenceMilliseconds = 15_000;
    private const int PauseMilliseconds = 1_000;

    // A deposed leader of the asking cluster may still finish a call.
    private const int CallsOfEvidence = 3;

    private readonly ConcurrentDictionary<string, long> _calledAtMs = new(StringComparer.Ordinal);
    private readonly long _startedAtMs = Environment.TickCount64;

    public static MemberQuestion Question { get; } = new("mirror.called ", ArgumentShape.AtLeast(0), firstRelease: "1.4.0");

    public static string TieName(byte[] prefix) => $"the mirror of the prefix {KeyText.Show(prefix)}";

    /// <inheritdoc cref="Tie.AskAsync"/>
    public static async Task<TieFinding> WatchAsync(IFeatureHost host, Mirror mirror, CancellationToken cancellation)
    {
        var address = MirrorAddress.Parse(mirror.Url)!;
        using var client = new MirrorHttpClient(address, host.Tls, valueBytesMax: 0);
        for (var calls = 0; ; await Task.Delay(PauseMilliseconds, cancellation))
        {
            var header = await AskAsync(client, address, mirror.Prefix, cancellation);
            if (header.From is 0 or > SilenceMilliseconds)
            {
                return TieFinding.Unused;
            }

            if (header.To is > 0 and < PauseMilliseconds && ++calls == CallsOfEvidence)
            {
                return new TieFinding($"another cluster is calling {address} for {TieName(mirror.Prefix)}");
            }
        }
    }

    /// <param name="prefix">Of a mirror that exists.</param>
    public void Note(byte[] prefix) => _calledAtMs[Convert.ToHexString(prefix)] = Environment.TickCount64;

    public byte[] Answer(ReadOnlySpan<byte> hexPrefix)
    {
        var (answer, nowMs) = (new byte[2 * sizeof(long)], Environment.TickCount64);
        var isCalled = _calledAtMs.TryGetValue(Encoding.ASCII.GetString(hexPrefix), out var atMs);
        BinaryPrimitives.WriteInt64LittleEndian(answer, 1 + Math.Max(0, nowMs - (isCalled ? atMs : _startedAtMs)));
        BinaryPrimitives.WriteInt64LittleEndian(answer.AsSpan(sizeof(long)), isCalled ? 1 + Math.Max(0, nowMs - atMs) : 0);
        return answer;
    }

    /// <summary>Adds the last call at any member to the answer for a cluster that asks.</summary>
    public async Task<MirrorHeader> TellAsync(IFeatureHost host, byte[] prefix, MirrorHeader own)
    {
        using (var view = host.OpenView())
        {
            if (Mirror.Find(view, prefix) is null)
            {
                return own;
            }
        }

        var hexPrefix = Encoding.ASCII.GetBytes(Convert.ToHexString(prefix));
        var question = Question.Encode(hexPrefix);
        var engine = host.Part<IConsensusEngine>();
        var members = engine?.Status.Members.Where(member => member.Id != engine.Status.NodeId) ?? [];
        var answers = await Task.WhenAll(members.Select(member => engine!.AskHostAsync(member.Id, question).AsTask()));

        // An answer may come on the thread that polls the sockets.
        await Task.Yield();
        var known = answers.Append(Answer(hexPrefix)).Where(static answer => answer is { Length: 2 * sizeof(long) }).ToList();
        return own with
        {
            From = known.Min(static answer => BinaryPrimitives.ReadInt64LittleEndian(answer)),
            To = known.Select(static answer => BinaryPrimitives.ReadInt64LittleEndian(answer.AsSpan(sizeof(long)))).Where(static age => age > 0).DefaultIfEmpty().Min(),
        };
    }

    /// <summary>Asks each node of the site at most once.</summary>
    private static async Task<MirrorHeader> AskAsync(MirrorHttpClient client, MirrorAddress address, byte[] prefix, CancellationToken cancellation)
    {
        for (var tries = 1; ; tries++)
        {
            try
            {
                var words = await client.SendAsync(CommandArgs.Encode([prefix]), cancellation);
                return (words.Length > 1 ? MirrorHeader.Parse(words[1]) : null) ?? throw new MirrorRefusedException("its answer makes no sense");
            }
            catch (MirrorRefusedException e) when (e.IsOfRedis)
            {
                return new MirrorHeader();
            }
            catch (Exception e) when (!cancellation.IsCancellationRequested)
            {
                client.TakeNextTarget();
                if (tries >= address.Targets.Count)
                {
                    throw new IOException($"{address} does not tell: {e.Message}", e);
                }
            }
        }
    }
}
