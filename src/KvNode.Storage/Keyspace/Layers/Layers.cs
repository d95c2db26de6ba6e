namespace KvNode.Storage;

/// <summary>The layers of one moment, newest first. Immutable; replaced as a whole.</summary>
internal sealed record Layers(WriteBuffer Active, WriteBuffer? Sealed, DiskKeyspace Disk)
{
    public long BufferBytes => Active.Bytes + (Sealed?.Bytes ?? 0);

    /// <summary>Keeps the buffers' memory; false when one of them is retired. A reader rented from the disk keeps that.</summary>
    public bool TryPin(out Pin pin)
    {
        pin = Active.Pins.ForView;
        if (!Active.Pins.TryTake(pin))
        {
            return false;
        }

        if (Sealed is null || Sealed.Pins.TryTake(pin))
        {
            return true;
        }

        Active.Pins.Release(pin);
        return false;
    }

    /// <summary>Any thread.</summary>
    public void Unpin(Pin pin)
    {
        Active.Pins.Release(pin);
        Sealed?.Pins.Release(pin);
    }
}
