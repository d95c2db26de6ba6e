using System.Buffers.Binary;
using System.Reflection;
using System.Reflection.Emit;

namespace KvNode.Tidy;

/// <summary>Follows values through compiled code, and lists where one is compared with a constant. The sources cannot tell an entry's <c>Level</c> from
/// the cluster's, but the compiled code names the member of each access.</summary>
/// <remarks>It errs on the quiet side: a value that arithmetic has made, or that depends on a branch, is unknown.</remarks>
internal sealed class ValueFlow
{
    private const BindingFlags Declared = BindingFlags.DeclaredOnly | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.Static;

    private static readonly Dictionary<short, OpCode> Codes =
        typeof(OpCodes).GetFields().Select(static field => (OpCode)field.GetValue(null)!).ToDictionary(static code => code.Value);

    // All that is stored in each place. Null is an unknown value, and an int is a constant.
    private readonly Dictionary<Place, HashSet<object?>> _stores = [];
    private readonly List<(Place Place, Comparison Comparison)> _comparisons = [];

    public ValueFlow(IEnumerable<Type> types)
    {
        foreach (var method in types.SelectMany(static type => type.GetMethods(Declared).Concat<MethodBase>(type.GetConstructors(Declared))))
        {
            Read(method, method.GetMethodBody()?.GetILAsByteArray() ?? []);
        }
    }

    /// <summary>The comparisons of what these methods return, also through variables, fields, parameters and results that hold nothing else.</summary>
    public IEnumerable<Comparison> ComparisonsOf(IEnumerable<MethodBase> sources)
    {
        var known = sources.Select(static source => Place.Of(source, Place.Result)).ToHashSet<object?>();
        for (var count = 0; count < known.Count;)
        {
            count = known.Count;
            known.UnionWith([.. _stores.Where(place => place.Value.All(known.Contains)).Select(static place => place.Key)]);
        }

        return _comparisons.Where(found => known.Contains(found.Place)).Select(static found => found.Comparison);
    }

    private static int OperandBytes(OpCode code, ReadOnlySpan<byte> rest) => code.OperandType switch
    {
        OperandType.InlineNone => 0,
        OperandType.ShortInlineBrTarget or OperandType.ShortInlineI or OperandType.ShortInlineVar => 1,
        OperandType.InlineVar => 2,
        OperandType.InlineI8 or OperandType.InlineR => 8,
        OperandType.InlineSwitch => 4 + (4 * BinaryPrimitives.ReadInt32LittleEndian(rest)),
        _ => 4,
    };

    /// <summary>The token, the distance or the number of an instruction. Short forms such as <c>ldloc.2</c> have it in their name.</summary>
    private static int OperandOf(OpCode code, ReadOnlySpan<byte> bytes) => bytes.Length switch
    {
        0 when code == OpCodes.Ldc_I4_M1 => -1,
        0 => code.Name![^1] - '0',
        1 => code.OperandType == OperandType.ShortInlineVar ? bytes[0] : (sbyte)bytes[0],
        2 => BinaryPrimitives.ReadUInt16LittleEndian(bytes),
        _ => BinaryPrimitives.ReadInt32LittleEndian(bytes),
    };

    /// <summary>The name of a behaviour lists its values, as <c>Popref_popi</c> does.</summary>
    private static int CountOf(StackBehaviour behaviour) =>
        behaviour is StackBehaviour.Pop0 or StackBehaviour.Push0 or StackBehaviour.Varpop or StackBehaviour.Varpush ? 0 : $"{behaviour}".Split('_').Length;

    private static object?[] Pop(List<object?> stack, int count)
    {
        // A handler begins with its exception, which no instruction has pushed.
        stack.InsertRange(0, new object?[Math.Max(0, count - stack.Count)]);
        object?[] values = [.. stack[^count..]];
        stack.RemoveRange(stack.Count - count, count);
        return values;
    }

    private static List<object?> Merge(List<object?> stack, List<object?>? other) =>
        [.. other is null ? stack : stack.Zip(other, static (one, two) => Equals(one, two) ? one : null)];

    private static MemberInfo Resolve(MethodBase method, int token) =>
        method.Module.ResolveMember(token, method.DeclaringType!.GetGenericArguments(), method.IsGenericMethod ? method.GetGenericArguments() : null)!;

    private void Read(MethodBase method, byte[] body)
    {
        var atTargets = new Dictionary<int, List<object?>>();
        List<object?>? stack = [];
        for (var at = 0; at < body.Length;)
        {
            var ofJumps = atTargets.GetValueOrDefault(at);
            stack = stack is null ? ofJumps ?? [] : Merge(stack, ofJumps);
            var code = Codes[body[at] == 0xFE ? BinaryPrimitives.ReadInt16BigEndian(body.AsSpan(at)) : body[at]];
            at += code.Size;
            var bytes = OperandBytes(code, body.AsSpan(at));
            var operand = OperandOf(code, body.AsSpan(at, bytes));
            at += bytes;

            Run(method, code, operand, stack);
            if (code.OperandType is OperandType.InlineBrTarget or OperandType.ShortInlineBrTarget)
            {
                atTargets[at + operand] = Merge(stack, atTargets.GetValueOrDefault(at + operand));
            }

            if (code.FlowControl is FlowControl.Branch or FlowControl.Return or FlowControl.Throw)
            {
                stack = null;
            }
        }
    }

    private void Run(MethodBase method, OpCode code, int operand, List<object?> stack)
    {
        var name = code.Name!.Split('.')[0];
        var taken = Pop(stack, CountOf(code.StackBehaviourPop));
        object? result = null;
        switch (name)
        {
            case "call" or "callvirt" or "newobj":
                Call((MethodBase)Resolve(method, operand), isNew: name == "newobj", stack);
                return;
            case "ret":
                Store(Place.Of(method, Place.Result), stack.LastOrDefault());
                break;
            case "dup":
                result = taken[0];
                break;
            case "ldc" when code.StackBehaviourPush == StackBehaviour.Pushi:
                result = operand;
                break;
            case "ldloc" or "ldarg" or "ldfld":
                result = Named();
                break;
            case "stloc" or "starg" or "stfld":
                Store(Named(), taken[^1]);
                break;
            case "ldloca" or "ldarga" or "ldflda":
                Store(Named(), value: null);
                break;
            case "blt" or "bge" or "clt" or "bgt" or "ble" or "cgt" or "beq" or "bne" or "ceq":
                Compare(method, name, taken[0], taken[1]);
                break;
        }

        stack.AddRange(Enumerable.Repeat(result, CountOf(code.StackBehaviourPush)));

        Place Named() => name[2..5] switch
        {
            "fld" => Place.Of(Resolve(method, operand), 0),
            "arg" => Place.Of(method, operand),
            _ => Place.Of(method, Place.Result - 1 - operand),
        };
    }

    private void Call(MethodBase target, bool isNew, List<object?> stack)
    {
        var count = target.GetParameters().Length + (target.IsStatic || isNew ? 0 : 1);
        foreach (var (position, value) in Pop(stack, count).Index())
        {
            Store(Place.Of(target, position + (isNew ? 1 : 0)), value);
        }

        if (isNew || (target is MethodInfo called && called.ReturnType != typeof(void)))
        {
            stack.Add(Place.Of(target, Place.Result));
        }
    }

    /// <summary>The compiler turns <c>a &gt;= b</c> into its opposite as it likes, so only the bound between the two outcomes counts.</summary>
    private void Compare(MethodBase method, string name, object? left, object? right)
    {
        var isLess = name is "blt" or "bge" or "clt";
        var isGreater = name is "bgt" or "ble" or "cgt";
        if (left is Place first && right is int second)
        {
            _comparisons.Add((first, new Comparison(method, second, isLess ? second : second + 1L)));
        }
        else if (left is int constant && right is Place place)
        {
            _comparisons.Add((place, new Comparison(method, constant, isGreater ? constant : constant + 1L)));
        }
    }

    private void Store(Place place, object? value)
    {
        // A record's copy stores each field in itself.
        if (!place.Equals(value))
        {
            _ = _stores.TryAdd(place, []);
            _ = _stores[place].Add(value);
        }
    }

    /// <summary>A field, or a method's argument (from 0 on), result or local variable (below the result).</summary>
    private sealed record Place(Module Module, int Token, int Number)
    {
        public const int Result = -1;

        public static Place Of(MemberInfo member, int number) => new(member.Module, member.MetadataToken, number);
    }
}

/// <param name="SameFrom">All values from this one on have the same outcome.</param>
internal sealed record Comparison(MethodBase Method, int Constant, long SameFrom);
