namespace KvNode.Commands.Clients;

/// <summary>The memory of a node's clients.</summary>
/// <param name="BufferBytes">All input and output buffers.</param>
/// <param name="HeldBytes">See <see cref="ClientInfo.HeldBytes"/>. Replicas do not count.</param>
internal sealed record ClientMemory(long InputBytesMax, long OutputBytesMax, long BufferBytes, long HeldBytes)
{
    public static ClientMemory Of(IEnumerable<ClientInfo> clients)
    {
        long inputMax = 0, outputMax = 0, buffers = 0, held = 0;
        foreach (var client in clients)
        {
            inputMax = Math.Max(inputMax, client.QueryBufferBytes);
            outputMax = Math.Max(outputMax, client.OutputBufferBytes);
            buffers += client.QueryBufferBytes + client.OutputBufferBytes;
            held += client.Replica is null ? client.HeldBytes : 0;
        }

        return new ClientMemory(inputMax, outputMax, buffers, held);
    }
}
