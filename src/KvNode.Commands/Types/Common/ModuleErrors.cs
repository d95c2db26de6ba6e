namespace KvNode.Commands.Types.Common;

/// <summary>The errors of time series and Bloom filters that a sound command gets if the settings <c>ts-*</c> and <c>bf-*</c> are others than its
/// sender expects. The load of an append-only file must tell them from all other errors.</summary>
internal static class ModuleErrors
{
    public static ReadOnlySpan<byte> BeyondRetention => "ERR TSDB: Timestamp is older than retention"u8;

    public static ReadOnlySpan<byte> SeriesExists => "ERR TSDB: key already exists"u8;

    public static ReadOnlySpan<byte> SourceHasSource => "ERR TSDB: the source key already has a source rule"u8;

    public static ReadOnlySpan<byte> DestinationHasRule => "ERR TSDB: the destination key already has a dst rule"u8;

    public static ReadOnlySpan<byte> DestinationHasSource => "ERR TSDB: the destination key already has a src rule"u8;

    public static ReadOnlySpan<byte> FilterIsFull => "ERR non scaling filter is full"u8;

    public static ReadOnlySpan<byte> FilterCannotExpand => "Nonscaling filters cannot expand"u8;

    public static bool Has(ReadOnlySpan<byte> reply) => reply is [(byte)'-', .. var text, _, _]
        && (text.SequenceEqual(BeyondRetention) || text.SequenceEqual(SeriesExists) || text.SequenceEqual(SourceHasSource) || text.SequenceEqual(DestinationHasRule)
            || text.SequenceEqual(DestinationHasSource) || text.SequenceEqual(FilterIsFull) || text.SequenceEqual(FilterCannotExpand));
}
