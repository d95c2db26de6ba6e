using System.Runtime.InteropServices;

namespace KvNode.Commands.Stats;

/// <summary>Passes the traffic of one connection on to the <see cref="UserLoad"/> of its user. Any thread.</summary>
/// <remarks>A connection counts its commands and bytes anyway, in plain fields. Its user gets the increase only once a second, for a report,
/// when the connection logs in as another user, and when it ends. So the load by user costs a GET nothing.</remarks>
/// <param name="measure">Reads the connection's counts since its start.</param>
internal sealed class ConnectionLoad(Func<Traffic> measure)
{
    private readonly Lock _lock = new();
    private Traffic _passedOn;

    /// <summary>Null: the connection has not logged in, and counts for nobody.</summary>
    public UserLoad? OfUser { get; private set; }

    /// <summary>The traffic until now stays with the former user.</summary>
    public void MoveTo(UserLoad? user)
    {
        lock (_lock)
        {
            PassOn();
            OfUser = user;
        }
    }

    public void PassOn()
    {
        lock (_lock)
        {
            var now = measure();
            if (now != _passedOn)
            {
                OfUser?.Add(new Traffic(now.Commands - _passedOn.Commands, now.BytesIn - _passedOn.BytesIn, now.BytesOut - _passedOn.BytesOut));
                _passedOn = now;
            }
        }
    }
}

[StructLayout(LayoutKind.Auto)]
internal readonly record struct Traffic(long Commands, long BytesIn, long BytesOut);
