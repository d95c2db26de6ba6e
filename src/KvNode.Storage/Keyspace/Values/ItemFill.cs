namespace KvNode.Storage;

/// <summary>See <see cref="WriteView.Fill"/>.</summary>
public readonly ref struct ItemFill
{
    // Null: it does nothing.
    private readonly WriteView? _view;

    internal ItemFill(WriteView view)
    {
        _view = view;
        view.FirstFilledId = view.NextCollectionId;
        view.Layers.Top.Items.BeginFill();
    }

    public void Dispose()
    {
        if (_view is not null)
        {
            _view.FirstFilledId = ulong.MaxValue;
            _view.Layers.Top.Items.EndFill();
        }
    }
}
