using KvNode.Scripts.Execution;
using KvNode.Scripts.Values;

namespace KvNode.Scripts.Libraries;

/// <summary><c>math</c></summary>
internal static class MathLibrary
{
    private const double DegreesPerRadian = 180 / Math.PI;

    public static LuaTable Table { get; } = LibraryTable.Make(
        ("abs", Of(Math.Abs)),
        ("acos", Of(PortableMath.Acos)),
        ("asin", Of(PortableMath.Asin, PortableMath.AsinUnguarded)),
        ("atan", Of(PortableMath.Atan, PortableMath.AtanUnguarded)),
        ("atan2", Of(PortableMath.Atan2, PortableMath.Atan2Unguarded)),
        ("ceil", Of(Math.Ceiling)),
        ("cos", Of(PortableMath.Cos)),
        ("cosh", Of(PortableMath.Cosh)),
        ("deg", Of(static x => x * DegreesPerRadian)),
        ("exp", Of(PortableMath.Exp)),
        ("floor", Of(Math.Floor)),
        ("fmod", Of(static (x, y) => x % y)),
        ("frexp", LibraryTable.Function(Split)),
        ("huge", double.PositiveInfinity),
        ("ldexp", LibraryTable.Function(static (in arguments) => Math.ScaleB(arguments.Number(1), arguments.Integer(2)))),
        ("log", Of(PortableMath.Log)),
        ("log10", Of(PortableMath.Log10)),
        ("max", LibraryTable.Function(Max)),
        ("min", LibraryTable.Function(Min)),
        ("mod", Of(static (x, y) => x % y)),
        ("modf", LibraryTable.Function(SplitFraction)),
        ("pi", Math.PI),
        ("pow", Of(PortableMath.Pow, PortableMath.PowUnguarded)),
        ("rad", Of(static x => x / DegreesPerRadian)),
        ("random", LibraryTable.Function(Random)),
        ("randomseed", LibraryTable.Function(static (in arguments) =>
        {
            arguments.Machine.Random.Seed(arguments.Integer(1));
            return arguments.Machine.Return([]);
        })),
        ("sin", Of(PortableMath.Sin)),
        ("sinh", Of(PortableMath.Sinh)),
        ("sqrt", Of(Math.Sqrt)),
        ("tan", Of(PortableMath.Tan)),
        ("tanh", Of(PortableMath.Tanh)));

    private static LuaValue Of(Func<double, double> function, Func<double, double>? unguarded = null) => LibraryTable.Function((in arguments) =>
    {
        const double Large = 1e9;
        var number = arguments.Number(1);

        // The trigonometric functions first take whole turns away from a large number.
        arguments.Machine.Spend(Math.Abs(number) > Large ? 2 * PortableMath.Steps : PortableMath.Steps);
        return (arguments.Machine.HasUnguardedMath ? unguarded ?? function : function)(number);
    });

    private static LuaValue Of(Func<double, double, double> function, Func<double, double, double>? unguarded = null) => LibraryTable.Function((in arguments) =>
    {
        arguments.Machine.Spend(PortableMath.Steps);

        // Redis checks the second one first.
        var second = arguments.Number(2);
        return (arguments.Machine.HasUnguardedMath ? unguarded ?? function : function)(arguments.Number(1), second);
    });

    private static LuaValue Max(in Arguments arguments)
    {
        var largest = arguments.Number(1);
        for (var i = 2; i <= arguments.Count; i++)
        {
            var number = arguments.Number(i);
            largest = number > largest ? number : largest;
        }

        return largest;
    }

    private static LuaValue Min(in Arguments arguments)
    {
        var smallest = arguments.Number(1);
        for (var i = 2; i <= arguments.Count; i++)
        {
            var number = arguments.Number(i);
            smallest = number < smallest ? number : smallest;
        }

        return smallest;
    }

    /// <summary><c>frexp</c>: a fraction from 0.5 up to 1, and a power of two.</summary>
    private static LuaValue Split(in Arguments arguments)
    {
        var number = arguments.Number(1);
        if (number == 0 || !double.IsFinite(number))
        {
            return arguments.Machine.Return([number, 0.0]);
        }

        var exponent = Math.ILogB(number) + 1;
        return arguments.Machine.Return([Math.ScaleB(number, -exponent), exponent]);
    }

    private static LuaValue SplitFraction(in Arguments arguments)
    {
        var number = arguments.Number(1);
        var whole = Math.Truncate(number);
        return arguments.Machine.Return([whole, double.IsInfinity(number) ? Math.CopySign(0, number) : Math.CopySign(number - whole, number)]);
    }

    private static LuaValue Random(in Arguments arguments)
    {
        var fraction = arguments.Machine.Random.Next();
        switch (arguments.Count)
        {
            case 0:
                return fraction;
            case 1:
                var limit = arguments.Integer(1);
                return limit >= 1 ? Math.Floor(fraction * limit) + 1 : throw arguments.Bad(1, "interval is empty");
            case 2:
                var (first, last) = (arguments.Integer(1), arguments.Integer(2));
                return first <= last
                    ? Math.Floor(fraction * ((double)last - first + 1)) + first
                    : throw arguments.Bad(2, "interval is empty");
            default:
                throw arguments.Machine.Error("wrong number of arguments");
        }
    }
}
