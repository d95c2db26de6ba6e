using KvNode.Storage;

namespace KvNode.Search.Records;

/// <summary>Walks the stored records of an index, with those of an <see cref="IndexPatch"/> in their places.</summary>
/// <param name="patched">Null for most.</param>
internal sealed class IndexCursor(ItemCursor stored, IEnumerator<(byte[] Name, byte[]? Value)>? patched, bool isDescending) : IDisposable
{
    private bool _hasStored;
    private bool _hasPatched;

    // Negative: the stored record comes first. Positive: the patched one does. 0: it replaces the stored one, or the walk has not begun.
    private int _order = patched is null ? -1 : 0;

    public ReadOnlySpan<byte> Name => _order < 0 ? stored.Name : patched!.Current.Name;

    public ReadOnlySpan<byte> Value => _order < 0 ? stored.Value : patched!.Current.Value;

    public bool MoveNext() => patched is null ? stored.MoveNext() : MoveNextOfBoth(patched);

    public void Dispose()
    {
        stored.Dispose();
        patched?.Dispose();
    }

    private bool MoveNextOfBoth(IEnumerator<(byte[] Name, byte[]? Value)> changes)
    {
        do
        {
            _hasStored = _order <= 0 ? stored.MoveNext() : _hasStored;
            _hasPatched = _order >= 0 ? changes.MoveNext() : _hasPatched;
            if (!_hasPatched)
            {
                _order = -1;
                return _hasStored;
            }

            var direction = isDescending ? -1 : 1;
            _order = _hasStored ? direction * stored.Name.SequenceCompareTo(changes.Current.Name) : 1;
        }
        while (_order >= 0 && changes.Current.Value is null);

        return true;
    }
}
