using System.IO.Hashing;
using System.Text;
using KvNode.Commands.Scripting;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Replicas;

/// <summary>The libraries of functions at one moment, and the commands that bring a replica from there to a later state.</summary>
/// <remarks>The commands stand outside of transactions. Redis before 7 does not know them, and would discard the whole transaction.</remarks>
internal sealed class ReplicaFunctions
{
    // By the name of a library: the hash of its source.
    private readonly Dictionary<string, UInt128> _libraries = new(StringComparer.Ordinal);

    private ReplicaFunctions()
    {
    }

    /// <summary>The libraries of a replica that has just loaded its full sync.</summary>
    public static ReplicaFunctions None { get; } = new();

    public static ReplicaFunctions In(KeyspaceView view)
    {
        var functions = new ReplicaFunctions();
        foreach (var name in FunctionStore.Names(view))
        {
            functions._libraries[name] = HashOf(view, name);
        }

        return functions;
    }

    /// <summary>The commands that make the libraries of the view. They leave other libraries of the receiver alone.</summary>
    public byte[] ChangesTo(KeyspaceView view)
    {
        using var commands = new RespWriter { BytesMax = int.MaxValue };
        var names = FunctionStore.Names(view);
        foreach (var name in _libraries.Keys.Except(names, StringComparer.Ordinal).Order(StringComparer.Ordinal))
        {
            // A replica that began at cluster level 1 may lack the library, and FUNCTION DELETE would fail there.
            var placeholder = $"#!lua name={name}\nredis.register_function('kvnode_deleted_library', function() end)";
            commands.Command("FUNCTION"u8.ToArray(), "LOAD"u8.ToArray(), "REPLACE"u8.ToArray(), Encoding.Latin1.GetBytes(placeholder));
            commands.Command("FUNCTION"u8.ToArray(), "DELETE"u8.ToArray(), Encoding.Latin1.GetBytes(name));
        }

        // One command replaces all of them, because a function may have moved from one to another.
        var changed = names.FindAll(name => !_libraries.TryGetValue(name, out var hash) || hash != HashOf(view, name));
        if (changed.Count > 0)
        {
            using var payload = new RespWriter { BytesMax = int.MaxValue };
            FunctionPayload.Write(payload, view, changed);
            RdbPayload.Close(payload);
            commands.Command("FUNCTION"u8.ToArray(), "RESTORE"u8.ToArray(), payload.Written.ToArray(), "REPLACE"u8.ToArray());
        }

        return commands.Written.ToArray();
    }

    private static UInt128 HashOf(KeyspaceView view, string library) => XxHash128.HashToUInt128(FunctionStore.SourceOf(view, library));
}
