using KvNode.Native;
using KvNode.Storage.Lmdb;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Storage;

/// <summary>Writes short gaps between changed pages again, with their own bytes, so that the kernel makes one request of several.</summary>
/// <remarks>
/// A gap may hold committed pages. That is safe if a write that fails or loses power leaves each sector with its old or its new bytes, which are
/// the same. Only the writer's thread may bridge: nobody else changes the file, so nothing changes between the read and the write.
/// </remarks>
/// <param name="file">The data file. Stays the caller's.</param>
internal sealed class Bridges(SafeFileHandle file)
{
    private readonly byte[] _gap = new byte[StepSize.RequestBytes];

    /// <param name="runs">The pages that LMDB has just written, ascending.</param>
    /// <param name="plan">Becomes the step as it has turned out. A gap that is not in the page cache stays open: its read would cost the saved request.</param>
    /// <returns>0 or an errno. The file holds what it held in either case.</returns>
    public int Write(ReadOnlySpan<PageRun> runs, MappedFile map, ref StepPlan plan)
    {
        var longestLeft = plan.LongestGaps;
        for (var i = 1; i < runs.Length; i++)
        {
            var gap = new PageRun(runs[i - 1].End, runs[i].First - runs[i - 1].End);
            if (gap.Count == 0 || gap.Count > plan.LongestGap || (gap.Count == plan.LongestGap && longestLeft-- <= 0))
            {
                continue;
            }

            try
            {
                if (!TryRewrite(gap, map))
                {
                    plan = plan with { Requests = plan.Requests + 1, Bytes = plan.Bytes - (gap.Count * map.PageBytes) };
                }
            }
            catch (IOException e) when (e.HResult > 0)
            {
                return e.HResult;
            }
        }

        return 0;
    }

    /// <summary>A cold gap may be a free page. <see cref="MappedFile"/> would count the whole store as cold for it.</summary>
    private static unsafe bool IsCached(MappedFile map, long offset, int bytes)
    {
        var kernelPage = Environment.SystemPageSize;
        var before = (int)(offset % kernelPage);
        Span<byte> pages = stackalloc byte[(before + bytes + kernelPage - 1) / kernelPage];
        PageCache.FindCached(map.Start + offset - before, pages);
        foreach (var page in pages)
        {
            if ((page & 1) == 0)
            {
                return false;
            }
        }

        return true;
    }

    private bool TryRewrite(PageRun gap, MappedFile map)
    {
        Invariant.Check(gap.First >= PageFile.MetaPages, "no bridge covers a meta page");
        var offset = gap.First * map.PageBytes;
        var bytes = _gap.AsSpan(0, (int)gap.Count * map.PageBytes);
        if (!IsCached(map, offset, bytes.Length) || RandomAccess.Read(file, bytes, offset) != bytes.Length)
        {
            return false;
        }

        RandomAccess.Write(file, bytes, offset);
        return true;
    }
}
