using System.Globalization;
using Microsoft.Win32.SafeHandles;

namespace KvNode.Native;

/// <summary>Asks sysfs about the device below a file. Any thread.</summary>
public static class BlockDevice
{
    /// <summary>
    /// Whether a power loss during a write may damage bytes that the write does not change. That is so for an SD card, eMMC, a USB drive, and
    /// parity RAID without a journal, also below LVM or encryption. A device that sysfs does not show counts as sound.
    /// </summary>
    public static bool MayTearWrites(SafeFileHandle file)
    {
        using var descriptor = new Descriptor(file);
        return FileStatus.Of(descriptor.Number) is { Device: var device }
            && MayTearWrites(string.Create(CultureInfo.InvariantCulture, $"/sys/dev/block/{Linux.MajorOf(device)}:{Linux.MinorOf(device)}"));
    }

    /// <param name="link">A link of sysfs to a disk or a partition.</param>
    public static bool MayTearWrites(string link)
    {
        try
        {
            if (Directory.ResolveLinkTarget(link, returnFinalTarget: true)?.FullName is not { } folder)
            {
                return false;
            }

            var disk = File.Exists(Path.Join(folder, "partition")) ? Path.GetDirectoryName(folder)! : folder;
            var below = Path.Join(disk, "slaves");
            return disk.Split('/').Any(IsBusOfCardsOrSticks)
                || HasWriteHole(Path.Join(disk, "md"))
                || (Directory.Exists(below) && Directory.EnumerateFileSystemEntries(below).Any(MayTearWrites));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The file system has no block device, or a sandbox hides it.
            return false;
        }
    }

    private static bool IsBusOfCardsOrSticks(string name) => name is "mmc_host" or ['u', 's', 'b', >= '0' and <= '9', ..];

    private static bool HasWriteHole(string array) =>
        Directory.Exists(array) && Read(array, "level") is "raid4" or "raid5" or "raid6" && Read(array, "consistency_policy") != "journal";

    private static string Read(string folder, string name) => File.ReadAllText(Path.Join(folder, name)).Trim();
}
