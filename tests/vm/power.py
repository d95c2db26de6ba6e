"""Cuts the guest's power during writes, boots it again, and checks each acknowledged write. KVNODE_CUTS is the number of cuts."""
import os
import pathlib
import random
import shlex
import subprocess
import tempfile
import threading
import time

from volatile_disk import VolatileDisk

GUEST = pathlib.Path(__file__).with_name('guest.sh')
PROGRAM = '/share/artifacts/release/image/kvnode'
WAIT_SECONDS = 900
WRITES_BETWEEN_CUTS_MIN = 20

# Write n sets the counter and a long value that follows from n. So the counter says what else must be there.
# It also overwrites some scattered slots, so that the store gets holes between pages that are in use.
MODEL = """local slots, each = 6000, 24
local function value(n) return string.rep(n .. ' ', 1 + n * 7919 % 5000) end
local function slot(i) return redis.sha1hex(i % slots) end
local function content(i) return i .. string.rep('.', 1000) end
"""
WRITE = MODEL + """local n = redis.call('INCR', 'count')
redis.call('SET', n, value(n))
for i = (n - 1) * each + 1, n * each do redis.call('SET', slot(i), content(i)) end
return n"""
VERIFY = MODEL + """local count = tonumber(redis.call('GET', 'count') or 0)
for n = 1, count do assert(redis.call('GET', n) == value(n), 'write ' .. n .. ' is damaged') end
for i = math.max(1, count * each - slots + 1), count * each do assert(redis.call('GET', slot(i)) == content(i), 'slot ' .. i .. ' is damaged') end
assert(redis.call('EXISTS', count + 1) == 0, 'a part of a write is there')
return count"""


def is_leaf(sector):
    """An LMDB page begins with its number, and has the flag P_LEAF at byte 10."""
    return sector[:4] != bytes(4) and sector[4:12] == bytes(6) + b'\2\0'


def log_records(changes):
    return any(b"redis.call('INCR'" in new for _, new in changes)


def store_pages(changes):
    return any(is_leaf(new) for _, new in changes)


def store_bridges(changes):
    """One page may begin as it did by chance."""
    return sum(is_leaf(new) and new == old for old, new in changes) >= 5


def store_root(changes):
    """LMDB's meta page has MDB_MAGIC behind its header."""
    return any(int.from_bytes(new[16:20], 'little') == 0xBEEFC0DE for _, new in changes)


def guest(*words):
    result = subprocess.run([GUEST, *words], stdin=subprocess.DEVNULL, capture_output=True, text=True)
    assert result.returncode == 0, f'{words}: {result.stdout}{result.stderr}'
    return result.stdout.strip()


def wait_until(what, condition):
    end = time.monotonic() + WAIT_SECONDS
    while not condition():
        assert time.monotonic() < end, f'timeout: {what}\n' + guest('run', 'tail /run/node-*.log')
        time.sleep(0.2)


class Node:
    def __init__(self, directory, number, file_system, flags=''):
        self.disk = VolatileDisk(f'{directory}/{number}', file_system)
        self.port = 5000 + number
        self.mount = f'mount --mkdir -t {file_system} /dev/vd{chr(ord("c") + number)} /mnt/{number}'
        self.check = f'{PROGRAM} check /mnt/{number}/data'
        self.start = (f'{PROGRAM} --addr 127.0.0.1:{self.port} --data /mnt/{number}/data --write-buffer 1mb --wal-segment-size 1mb {flags} '
                      f'--flush-bridges always &>/run/node-{number}.log &')

    def count_writes(self):
        cli = f'redis-cli -e -p {self.port}'
        wait = f'until {cli} DBSIZE &>/dev/null; do [ $SECONDS -lt 120 ] || {{ tail /run/node-*.log; exit 1; }}; sleep 1; done'
        return int(guest('run', f'{wait}; {cli} EVAL_RO {shlex.quote(VERIFY)} 0'))


class Cluster:
    def __init__(self, name, nodes):
        self.name = name
        self.nodes = nodes
        self.acknowledged = 0
        self.found = 0

    def count_lost(self):
        self.found = min(node.count_writes() for node in self.nodes)
        print(f'  {self.name}: {self.acknowledged} acknowledged, {self.found} found')
        lost = max(0, self.acknowledged - self.found)
        self.acknowledged = self.found
        return lost

    def write(self):
        """Returns when the guest is off."""
        command = f'stdbuf -oL redis-cli -p {self.nodes[0].port} -r -1 -i 0.005 EVAL {shlex.quote(WRITE)} 0'
        with subprocess.Popen([GUEST, 'run', command], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as client:
            for line in client.stdout:
                if line.strip().isdigit():
                    self.acknowledged = max(self.acknowledged, int(line))


def boot(nodes):
    cut = threading.Event()
    for node in nodes:
        node.disk.power_on(cut)
    guest('bare', *(flag for node in nodes for flag in node.disk.qemu_flags))
    guest('run', ' && '.join(node.mount for node in nodes))
    return cut


def write_until_cut(clusters, victim, moment, cut):
    writers = [threading.Thread(target=cluster.write, daemon=True) for cluster in clusters]
    for writer in writers:
        writer.start()
    wait_until('all take writes', lambda: all(one.acknowledged >= one.found + WRITES_BETWEEN_CUTS_MIN for one in clusters))
    victim.disk.fails_at = moment
    wait_until(f'a flush of {moment.__name__}', cut.is_set)
    # The disks are dead already. A node that does not wait for its disk gets the time to acknowledge more.
    time.sleep(3)
    guest('stop')
    for writer in writers:
        writer.join()


def main(directory):
    member = '--join 127.0.0.1:5002,127.0.0.1:5003,127.0.0.1:5004 --election-timeout 3000 --leader-wait 60000'
    durable = [
        Cluster('one node on ext4', [Node(directory, 0, 'ext4')]),
        Cluster('one node on XFS', [Node(directory, 1, 'xfs')]),
        Cluster('three nodes', [Node(directory, 2, 'ext4', member), Node(directory, 3, 'xfs', member), Node(directory, 4, 'ext4', member)]),
    ]
    control = Cluster('--durability low', [Node(directory, 5, 'ext4', '--durability low')])
    victims = [node for cluster in durable for node in cluster.nodes]
    nodes = victims + control.nodes
    cuts = int(os.environ.get('KVNODE_CUTS', 6))
    seed = int(os.environ.get('KVNODE_SEED', random.randrange(1 << 31)))
    print(f'seed {seed}')
    chance = random.Random(seed)
    lost_by_control = 0
    for number in range(cuts + 1):
        cut = boot(nodes)
        if number > 0:
            guest('run', ' && '.join(node.check for node in victims))
        guest('run', ' '.join(node.start for node in nodes))
        for cluster in durable:
            assert cluster.count_lost() == 0, f'{cluster.name}: acknowledged writes are lost'
        lost_by_control += control.count_lost()
        if number < cuts:
            victim = chance.choice(victims)
            moment = [store_bridges, store_root, log_records, store_pages][number % 4]
            write_until_cut([*durable, control], victim, moment, cut)
            print(f'cut {number + 1}, at {moment.__name__} of {victim.port}: lost sectors', [node.disk.power_off(chance) for node in nodes])
    cut.set()
    assert lost_by_control > 0, 'the node without fsync has lost nothing, so these cuts prove nothing'


if __name__ == '__main__':
    with tempfile.TemporaryDirectory() as scratch:
        try:
            main(scratch)
        finally:
            guest('stop')
