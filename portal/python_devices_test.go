// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/portal/internal/feed"
	"github.com/edgebft/edgebft/workloads/market"
)

// devicePrograms returns the Python examples from the documentation page about connecting devices.
func devicePrograms(t *testing.T) (sensor, concentrator, login string) {
	t.Helper()
	page, err := os.ReadFile("../docs/marketplace/devices.md")
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?s)```python\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	require.Len(t, blocks, 3)
	return blocks[0][1], blocks[1][1], blocks[2][1]
}

func TestDevicesPageShowsTheSensor(t *testing.T) {
	file, err := os.ReadFile("../python/sensor.py")
	require.NoError(t, err)
	_, code, _ := strings.Cut(string(file), "\n") // drop the licence line
	sensor, _, _ := devicePrograms(t)
	require.Equal(t, code, sensor)
}

func TestDevicesPageProgramsRun(t *testing.T) {
	testenv.Needs(t, "Python with cryptography")
	skipIfShort(t)
	modules := []string{"cryptography"}
	interpreter := strings.TrimSpace(python.Run(t, modules, "import sys; print(sys.executable)"))
	_, concentrator, login := devicePrograms(t)
	w := newTestMarket(t, nil, "protocol=quorum")
	first, second, dir := w.startPortal(0), w.startPortal(1), t.TempDir()
	urls := strings.NewReplacer("http://127.0.0.1:8080", first.url, "http://127.0.0.1:8081", second.url)
	portals := first.url + "," + second.url
	run := func(script string) string {
		const prelude = "import os, sys; sys.path.insert(0, os.path.abspath('../python')); os.chdir(sys.argv[1])\n"
		return python.Run(t, modules, prelude+urls.Replace(script), dir)
	}

	key := founders.Seed{1, 31: 1}
	id, _ := w.register(first, key, 0, 0)
	require.NoError(t, os.Mkdir(filepath.Join(dir, "sensors"), 0o700))
	for name, seed := range map[string]founders.Seed{
		"sensor": key, "sensors/enrolled": key, "sensors/unknown": {2, 31: 1}, "registrar": w.seeds["registrar"],
	} {
		require.NoError(t, seed.Write(filepath.Join(dir, name+".key")))
	}
	run(`
from marketplace import *
seed, registrar = (bytes.fromhex(open(name).read()) for name in ("sensor.key", "registrar.key"))
account = Portal("http://127.0.0.1:8080").account(registrar)
account.send("AccountOpen", account_key(seed), 1, 0, 0, others=[(NEW_KEY, 0, seed)])
`)

	var b Bought
	_, err := fmt.Sscan(run(login), &b.Broker, &b.User, &b.Password)
	require.NoError(t, err)
	mqtt, err := w.connectReader(b)
	require.NoError(t, err)
	require.True(t, mqtt.subscribe(feed.Topic(id, feed.Minute)))
	mqtt.Publish(feed.Topic(id, feed.Minute), 0, false, "228.6")
	_, message := mqtt.next()
	require.Equal(t, "228.6", message)

	start := func() (measure func(watts int) (sequence int), kill func()) {
		cmd := exec.Command(interpreter, "../python/sensor.py", filepath.Join(dir, "sensor.key"), portals)
		cmd.Stderr = os.Stderr
		in, err := cmd.StdinPipe()
		require.NoError(t, err)
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		kill = func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
		t.Cleanup(kill)
		return func(watts int) (sequence int) {
			_, err := fmt.Fprintln(in, watts)
			require.NoError(t, err)
			_, err = fmt.Fscanf(out, "reading %d: %d W\n", &sequence, &watts)
			require.NoError(t, err)
			return sequence
		}, kill
	}
	measure, kill := start()
	require.Equal(t, 1, measure(10))
	first.Kill()
	require.Equal(t, 2, measure(20))
	kill()
	measure, _ = start()
	require.Equal(t, 3, measure(30))
	require.Regexp(t, "^[0-9a-f]{32} .*account.*\n$", run(concentrator), "only the unknown device is rejected")
	require.Equal(t, 5, measure(50), "the sensor recovers from an outdated nonce")

	newKey := founders.Seed{3, 31: 1}
	owner, err := client.New(second.url).Account(t.Context(), w.seeds["alice"])
	require.NoError(t, err)
	_, err = owner.Send(t.Context(), &market.DeviceRekey{Device: id, Key: market.Key(newKey.Public())},
		market.Signer{Role: market.RoleDevice, Seed: newKey})
	require.NoError(t, err)
	require.NoError(t, os.Remove(filepath.Join(dir, "sensor.key")))
	require.NoError(t, newKey.Write(filepath.Join(dir, "sensor.key")))
	measure, _ = start()
	require.Equal(t, 6, measure(60), "the sensor finds its ID after a key replacement")
	require.Contains(t, run(strings.ReplaceAll(login, ":8080", ":8081")), fmt.Sprintf(" %x ", id))

	var values []any
	for _, r := range second.get(fmt.Sprintf("/v1/devices/%x/readings", id))["readings"].([]any) {
		values = append(values, r.(map[string]any)["value"])
	}
	require.Equal(t, []any{"10", "20", "30", "230", "50", "60"}, values)
}

func TestPythonFailoverAndBatchRetries(t *testing.T) {
	testenv.Needs(t, "Python with cryptography")
	python.Run(t, []string{"cryptography"}, `
import io, json, sys, time
sys.path.insert(0, "../python")
from marketplace import Portal, Refused
time.sleep = lambda _: None

def respond(portal, path, body=None, **_):
    answer = statuses[portal.url] if path == "/v1/status" else handle(body)
    if isinstance(answer, Exception):
        raise answer
    return io.StringIO(json.dumps(answer))
Portal.open = respond

a, b, up = "http://a.invalid", "http://b.invalid", {"genesis": "1", "chain": 7, "time": 9000, "applied": 5}
lagging = up | {"time": 1000, "behind": 8000}
for own, other, want in [
    (OSError(), up, b), (lagging, up, b), (up, up, a), (lagging, lagging, a),
    (Refused({"status": 429, "title": ""}), up, a),
    (OSError(), up | {"applied": 4}, a), (OSError(), up | {"genesis": "2"}, a),
]:
    for failure in OSError(), Refused({"status": 503, "title": ""}), {"certified": False}:
        portal, statuses = Portal(a + "," + b), {a: up}
        portal.ask("/v1/status")
        statuses, answers = {a: own, b: other}, [failure, {"certified": True}]
        handle = lambda _: answers.pop(0)
        assert portal.post(b"tx")["certified"] and portal.url == want, (own, other, failure)

ok, gap = {"status": 200}, {"status": 409, "problem": {"code": 107}}
def handle(body):
    size, results = script.pop(0)
    assert len(body) == size, len(body)
    return {"results": results}
x, y = b"x" * 18, b"y" * 18
for batch, script, want in [
    ([], [], []),
    ([x] * 21 + [y], [(420, [ok] * 20 + [gap]), (20, [ok])], [ok] * 21 + [gap]),
    ([b"%14d...." % i for i in range(1025)], [(20480, [ok] * 1024), (20, [ok])], [ok] * 1025),
    ([bytes(65534)] * 5, [(1 << 18, [ok] * 4), (1 << 16, [ok])], [ok] * 5),
    ([x, y, x], [(60, [{"status": 429}, gap, gap]), (40, [ok, {"status": 202}]), (20, [ok])], [ok, gap, ok]),
]:
    assert Portal(a).post_batch(batch) == want and not script
`)
}

func TestPythonClientAgainstScriptedPortals(t *testing.T) {
	cases, err := os.ReadFile("testdata/client_cases.py")
	require.NoError(t, err)
	python.Run(t, []string{"cryptography"}, "import sys; sys.path.insert(0, '../python')\n"+string(cases))
}
