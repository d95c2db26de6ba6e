namespace KvNode.Commands.Settings;

/// <summary>The fields that XINFO shows. Some clients fail on a field that they do not know.</summary>
internal enum XInfoFields
{
    /// <summary>The fields of Redis 7.4. A stream that has used IDMP, and a group that has used XNACK, also show those of that feature.</summary>
    Used,

    /// <summary>The fields of Redis 8.8, as release 1.1.0 has them.</summary>
    All,

    /// <summary>The fields of Redis 7.0, as release 1.0.0 has them.</summary>
    Oldest,
}
