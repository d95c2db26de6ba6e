using KvNode.Storage;

namespace KvNode.Shards.Copy;

/// <summary>Lets a walk over a store that is larger than memory give way to the log on the disk. The walk's cursor reads ahead by itself.</summary>
internal static class ColdWalk
{
    /// <summary>Runs one stretch on a view of its own. It may rest afterwards, without the view.</summary>
    public static void Step(Store store, Action<StoreReadView> stretch)
    {
        _ = store.HasColdPages ? DiskShare.Step(urgency: 0, store, Run) : Run(store);

        bool Run(Store opened)
        {
            using var view = opened.OpenView();
            stretch(view);
            return true;
        }
    }

    /// <summary>Within a stretch that is long: waits for a sync of the log that is under way.</summary>
    public static void GiveWay(Store store) => _ = store.HasColdPages && DiskShare.Step(urgency: 1, store, static _ => true);
}
