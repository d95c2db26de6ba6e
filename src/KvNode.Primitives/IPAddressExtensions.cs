using System.Net;

namespace KvNode;

public static class IPAddressExtensions
{
    /// <summary>A dual-stack socket shows an IPv4 address as <c>::ffff:a.b.c.d</c>. This gives the IPv4 address back, and leaves any other as it is.</summary>
    public static IPAddress Unmapped(this IPAddress address) => address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;
}
