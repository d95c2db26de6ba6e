using KvNode.Rehearsal.Harness;
using KvNode.Testing;

namespace KvNode.Rehearsal;

/// <summary>The confinement itself. The other tests prove nothing if it lets everything pass.</summary>
public sealed class ConfinementTests : IDisposable
{
    private const string Probe = """
        #include <errno.h>
        #include <stdio.h>
        #include <sys/mman.h>
        #include <sys/socket.h>
        #include <sys/timex.h>
        int main(void)
        {
            printf("%d", adjtimex(&(struct timex){ 0 }) < 0 && errno == ENOSYS);
            printf("%d", socket(AF_PACKET, SOCK_DGRAM, 0) < 0 && errno == EAFNOSUPPORT);
            printf("%d", mmap(0, 1, PROT_WRITE | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) == MAP_FAILED && errno == EPERM);
            printf("%d", mmap(0, 512 << 20, PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) == MAP_FAILED && errno == ENOMEM);
        }
        """;

    private readonly Stage _stage = new();

    public void Dispose() => _stage.Dispose();

    [Fact]
    public void ACommandHasNoRightsNoHomeAndAReadOnlyRoot() => Assert.Equal(
        "64920\nno home\nCapEff:\t0000000000000000\nro\n/usr/bin/kvnode\n",
        _stage.Run("sh", "-c", "id -u; echo ${HOME:-no home}; grep CapEff /proc/self/status; findmnt -no VFS-OPTIONS / | cut -d , -f 1; ls /usr/bin/kvnode /proc/1 2>&-; true"));

    [Fact]
    public void ARefusedCallGetsTheUnitsErrorAndIsNoticed()
    {
        var program = Path.Combine(_stage.Shared, "probe");
        _ = Tool.RunOk("gcc", ["-x", "c", "-o", program, "-"], System.Text.Encoding.ASCII.GetBytes(Probe));
        _stage.Expect("clock_adjtime", "socket", "mmap");
        Assert.Equal("1111\n", _stage.Run(program));
        Assert.Equal(["clock_adjtime", "socket", "mmap"], _stage.Refusals);
    }

    [Fact]
    public void ALineOfTheUnitThatIsNotImitatedIsAnError()
    {
        var edit = Path.Combine(_stage.Shared, "edit.conf");
        File.WriteAllText(edit, "[Service]\nProcSubset=pid\n");
        using var command = _stage.Confine("--edit", edit, "true");
        Assert.NotEqual(0, command.WaitForExit(Stage.Patience));
        Assert.Contains("cannot imitate ProcSubset=pid", command.ErrorText, StringComparison.Ordinal);
    }
}
