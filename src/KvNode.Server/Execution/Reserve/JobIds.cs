using System.Buffers;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Finds the IDs in a job or in an argument: runs of hexadecimal digits and hyphens, such as a UUID or Sidekiq's <c>jid</c>.</summary>
/// <remarks>Only the end of a run counts, because a key's prefix may join it, as in <c>celery-task-meta-ID</c>.</remarks>
internal ref struct JobIds(ReadOnlySpan<byte> text)
{
    private const int BytesMin = 20;
    private const int BytesMax = 80;

    private static readonly SearchValues<byte> Letters = SearchValues.Create("0123456789abcdefABCDEF-"u8);

    private ReadOnlySpan<byte> _rest = text;

    /// <summary>The hash of the ID.</summary>
    public int Current { get; private set; }

    public readonly JobIds GetEnumerator() => this;

    public bool MoveNext()
    {
        while (_rest.Length >= BytesMin)
        {
            var other = _rest[..BytesMin].LastIndexOfAnyExcept(Letters);
            if (other >= 0)
            {
                _rest = _rest[(other + 1)..];
                continue;
            }

            var end = _rest.IndexOfAnyExcept(Letters);
            var run = end < 0 ? _rest : _rest[..end];
            _rest = _rest[run.Length..];
            if (run.Length <= BytesMax)
            {
                Current = KeyComparer.Instance.GetHashCode(run[^BytesMin..]);
                return true;
            }
        }

        return false;
    }
}
