using System.Reflection;
using Xunit;

namespace KvNode.Embedded.Tests;

/// <summary>Programs are written against these lines. A release may add one, and never changes or removes one.</summary>
public sealed class PublicSurfaceTests
{
    private const string Surface = """
        KvNode.Embedded.KvNodeOptions
          .ctor()
          IDictionary<String, String> Flags { get }
          ILoggerFactory LoggerFactory { get set }
          ISet<String> HealthCheckTags { get }
          String Address { get set }
          String Consistency { get set }
          String DataDirectory { get set }
          String Durability { get set }
          String Join { get set }
          String LogDirectory { get set }
          String Memory { get set }
        KvNode.Embedded.KvNodeRole
          const KvNodeRole Follower = 1
          const KvNodeRole Leader = 2
          const KvNodeRole Stopped = 0
        KvNode.Embedded.KvNodeRoleChangedEventArgs
          .ctor(KvNodeRole previous, KvNodeRole role)
          KvNodeRole Previous { get }
          KvNodeRole Role { get }
        KvNode.Embedded.KvNodeServer IAsyncDisposable IDisposable
          IPEndPoint EndPoint { get }
          KvNodeRole Role { get }
          String ConnectionString { get }
          Task Completion { get }
          ValueTask DisposeAsync()
          Void Dispose()
          const String MeterName = KvNode
          event EventHandler<KvNodeRoleChangedEventArgs> RoleChanged
          static Task<KvNodeServer> StartAsync(KvNodeOptions options, CancellationToken cancellationToken = default)
          static Task<KvNodeServer> StartTemporaryAsync(Action<KvNodeOptions> configure = default, CancellationToken cancellationToken = default)
        KvNode.Embedded.KvNodeServiceCollectionExtensions
          static IServiceCollection AddKvNode(IServiceCollection services)
          static IServiceCollection AddKvNode(IServiceCollection services, Action<KvNodeOptions> configure)
          static IServiceCollection AddKvNode(IServiceCollection services, IConfiguration configuration, Action<KvNodeOptions> configure = default)
        KvNode.Embedded.KvNodeSnapshot
          static Task WriteRedisCommandsAsync(String path, Stream output, CancellationToken cancellationToken = default)
        """;

    [Fact]
    public void TheSurfaceIsFrozen() => Assert.Equal(
        Surface, string.Join('\n', typeof(KvNodeServer).Assembly.GetExportedTypes().OrderBy(static type => type.FullName, StringComparer.Ordinal).SelectMany(LinesOf)));

    private static IEnumerable<string> LinesOf(Type type) => type.GetMembers()
        .Where(member => member.DeclaringType == type && member is not (MethodInfo { IsSpecialName: true } or FieldInfo { IsSpecialName: true }))
        .Select(static member => "  " + Describe(member)).Order(StringComparer.Ordinal)
        .Prepend(string.Join(' ', (type.IsEnum ? [] : type.GetInterfaces()).Select(NameOf).Prepend(type.FullName)));

    private static string? Describe(MemberInfo member) => member switch
    {
        PropertyInfo property => $"{NameOf(property.PropertyType)} {property.Name} {{ get {(property.GetSetMethod() is null ? "" : "set ")}}}",
        MethodInfo method => $"{(method.IsStatic ? "static " : "")}{NameOf(method.ReturnType)} {method.Name}({ParametersOf(method)})",
        ConstructorInfo constructor => $".ctor({ParametersOf(constructor)})",
        FieldInfo { IsLiteral: true } field => $"const {NameOf(field.FieldType)} {field.Name} = {field.GetRawConstantValue()}",
        EventInfo raised => $"event {NameOf(raised.EventHandlerType!)} {raised.Name}",
        _ => member.ToString(),
    };

    private static string ParametersOf(MethodBase method) =>
        string.Join(", ", method.GetParameters().Select(static one => $"{NameOf(one.ParameterType)} {one.Name}{(one.IsOptional ? " = default" : "")}"));

    private static string NameOf(Type type) => type.IsGenericType ? $"{type.Name.Split('`')[0]}<{string.Join(", ", type.GenericTypeArguments.Select(NameOf))}>" : type.Name;
}
