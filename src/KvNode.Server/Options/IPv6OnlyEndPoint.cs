using System.Net;

namespace KvNode.Server.Options;

/// <summary>All IPv6 addresses of the machine. A socket at a plain <see cref="IPEndPoint"/> of <c>::</c> takes IPv4 too.</summary>
internal sealed class IPv6OnlyEndPoint(int port) : IPEndPoint(IPAddress.IPv6Any, port);
