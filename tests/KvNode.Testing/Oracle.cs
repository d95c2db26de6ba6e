namespace KvNode.Testing;

/// <summary>A real server that tests compare with, copy from or copy to. tests/tools.sh installs them.</summary>
public enum Oracle
{
    /// <summary>Debian's redis-server 7.0, from PATH.</summary>
    Redis7,

    /// <summary>Redis 8.8: the program that the variable REDIS names.</summary>
    Redis8,

    /// <summary>Valkey 9.1: the program that the variable VALKEY names.</summary>
    Valkey9,
}
