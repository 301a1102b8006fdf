// SPDX-License-Identifier: Apache-2.0

package profile

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
)

func TestEmbeddedProfilesLoad(t *testing.T) {
	require.Equal(t, []string{"a53", "gw-x86", "jetson-nano", "jetson-orin", "none", "pi4", "pi4-18", "pi5", "server", "srv-ref"}, Names())
	hashes := map[string]string{}
	for _, name := range Names() {
		p, err := Load(name)
		require.NoError(t, err)
		require.Equal(t, name, p.Name)
		require.Equal(t, name == "none", p.Free(), name)
		require.NotEmpty(t, p.Doc)
		require.Len(t, p.Hash, 16)
		require.Empty(t, hashes[p.Hash])
		hashes[p.Hash] = name
	}
	server, err := Load("server")
	require.NoError(t, err)
	require.Equal(t, int64(33_100_000), server.Ops[protocols.OpVerify].At(0))
	require.Equal(t, int64(65_000+460*1024), server.Ops[protocols.OpDigest].At(1024))
	require.Equal(t, IO{2_280_000, 120_000, 160}, server.Send)
	require.Equal(t, IO{1_550_000, 100_000, 100}, server.Recv)
	require.Equal(t, &Sockets{Send: IO{Flush: 3_660_000}, Recv: IO{Flush: 1_660_000, Byte: 16}}, server.UDP)
	pi, err := Load("pi4")
	require.NoError(t, err)
	require.Equal(t, int64(370_000_000), pi.Ops[protocols.OpAppVerify].At(0))
	require.Equal(t, "emulated", pi.Origin)
}

func TestCostTableInterpolatesAndSaturates(t *testing.T) {
	c := Cost{Table: [][2]int64{{64, 100}, {128, 300}, {1024, 300}, {2048, 1324}}}
	for size, want := range map[int]int64{-5: 100, 0: 100, 64: 100, 65: 103, 96: 200, 128: 300, 500: 300, 1024: 300, 1025: 301, 2048: 1324, 4096: 3372} {
		require.Equal(t, want, c.At(size), "%d bytes", size)
	}
	one := Cost{Table: [][2]int64{{64, 100}}}
	require.Equal(t, int64(100), one.At(1000))
	steep := Cost{Table: [][2]int64{{0, 0}, {1, maxCost}}}
	require.Equal(t, int64(costCeiling), steep.At(1<<30))
	expensive := Cost{A: maxCost, B: maxCostPerByte}
	require.Equal(t, expensive.At(1<<30), expensive.At(math.MaxInt32), "more than 1 GiB costs the same")
}

func drawCost(t *rapid.T) (c Cost) {
	if rapid.Bool().Draw(t, "linear") {
		return Cost{A: rapid.Int64Range(0, maxCost).Draw(t, "a"), B: rapid.Int64Range(0, maxCostPerByte).Draw(t, "b")}
	}
	size, cost := int64(0), int64(0)
	for range rapid.IntRange(1, 5).Draw(t, "rows") {
		size += rapid.Int64Range(1, 1000).Draw(t, "size")
		cost += rapid.Int64Range(0, 1000).Draw(t, "cost")
		c.Table = append(c.Table, [2]int64{size, cost})
	}
	return c
}

func TestEncodeParseRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := &Profile{Name: "x", Origin: "measured", ScalePermille: rapid.Int64Range(1, maxScalePermille).Draw(t, "scale"), Cores: 3}
		p.Doc = rapid.StringMatching(`[ -~]{0,20}`).Draw(t, "doc")
		p.Host = Host{CPU: rapid.StringMatching(`[ -~]{1,20}`).Draw(t, "cpu"), Arch: "arm64", Governor: rapid.StringMatching(`[a-z]{0,5}`).Draw(t, "governor")}
		p.Send = IO{1, 2, rapid.Int64Range(0, maxCostPerByte).Draw(t, "byte")}
		p.StepBase, p.Fsync = 4, rapid.Int64Range(0, maxCost).Draw(t, "fsync")
		for op := range p.Ops {
			p.Ops[op] = drawCost(t)
		}
		if rapid.Bool().Draw(t, "more") {
			p.Assumed = []string{"step"}
			p.Measurements = []Measurement{{Name: "digest/64", Min: 5, Median: 7, Rounds: 3}}
		}
		got, err := Parse("x.yaml", p.Encode())
		require.NoError(t, err)
		p.Hash = p.hash()
		require.Equal(t, p, got)
		got.Ops[0].A++
		got.Ops[0].Table = nil
		require.NotEqual(t, p.Hash, got.hash())
	})
}

func TestCostIsMonotoneInSize(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCost(t)
		size := rapid.IntRange(0, 1<<29).Draw(t, "size")
		require.GreaterOrEqual(t, c.At(size+rapid.IntRange(0, 100).Draw(t, "more")), c.At(size))
	})
}

func TestInvalidProfilesAreRejected(t *testing.T) {
	good, err := embeddedFiles.ReadFile("data/server.yaml")
	require.NoError(t, err)
	for _, c := range []struct{ old, new, want string }{
		{"schema: 1", "schema: 2", `x.yaml:3:9: schema: is 2; allowed is 1 to 1`},
		{"origin: measured", "origin: guessed", `x.yaml:6:9: origin: is "guessed"; allowed: assumed, emulated, measured, none`},
		{"origin: measured", "origin: none", `x.yaml:6:9: origin: is none, but costs are given; want measured, emulated or assumed`},
		{"disk: {fsync", "disc: {fsync", `x.yaml:12:1: disc: unknown key "disc"; did you mean "disk"?`},
		{"  mac_verify: {linear: [172000, 0]}\n", "", `x.yaml:14:3: ops: key "mac_verify" is missing`},
		{"sign: {linear: [13900000, 0]}", "sign: {linear: [-1, 0]}", `x.yaml:17:19: ops.sign.linear[0]: is -1; allowed is 0 to 1000000000000000`},
		{"sign: {linear: [13900000, 0]}", "sign: {linear: [1]}", `x.yaml:17:18: ops.sign.linear: has 1 entries; want 2`},
		{"sign: {linear: [13900000, 0]}", "sign: {linear: [1, 2000000000]}", `x.yaml:17:18: ops.sign.linear: 2000000000 per byte; at most 1000000000`},
		{"sign: {linear: [13900000, 0]}", "sign: {}", `x.yaml:17:9: ops.sign: wants exactly one of linear: [a, b] and table: [[size, cost], ...]`},
		{"sign: {linear: [13900000, 0]}", "sign: {table: [[64, 5], [64, 6]]}", `x.yaml:17:27: ops.sign.table[1]: size 64 follows 64; sizes must ascend`},
		{"sign: {linear: [13900000, 0]}", "sign: {table: [[64, 5], [65, 4]]}", `x.yaml:17:27: ops.sign.table[1]: cost 4 follows 5; costs must not descend`},
		{"sign: {linear: [13900000, 0]}", "sing: {linear: [13900000, 0]}", `x.yaml:17:3: ops.sing: unknown key "sing"; did you mean "sign"?`},
		{"price: {month: 59.568}", "price: {month: -1}", `x.yaml:22:16: price.month: is -1; allowed is 0 to 1000000`},
		{"price: {month: 59.568}", "price: {month: 1, idle: 3, load: 2}", `x.yaml:22:25: price.idle: is 3; allowed is 0 to 2`},
		{"cores: 2", "cores: 0", `x.yaml:7:45: host.cores: is 0; allowed is 1 to 4096`},
		{"cores: 2", "cores: 2.5", `x.yaml:7:45: host.cores: is "2.5"; want an integer from 1 to 4096`},
	} {
		t.Run(c.new, func(t *testing.T) {
			text := strings.Replace(string(good), c.old, c.new, 1)
			require.NotEqual(t, string(good), text)
			_, err := Parse("x.yaml", []byte(text))
			require.EqualError(t, err, c.want)
		})
	}
	_, err = Load("sevrer")
	require.EqualError(t, err, `unknown profile "sevrer"; did you mean "server"? (a file needs an extension or a directory in its name)`)
	_, err = Load(filepath.Join(t.TempDir(), "none.yaml"))
	require.ErrorIs(t, err, os.ErrNotExist)
}

func FuzzParse(f *testing.F) {
	for _, name := range Names() {
		data, err := embeddedFiles.ReadFile("data/" + name + ".yaml")
		require.NoError(f, err)
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := Parse("x", data)
		if err != nil {
			return
		}
		for op := range protocols.NumOps {
			if p.Ops[op].At(1000) < 0 {
				t.Fatal("negative cost")
			}
		}
	})
}

// scriptedTask returns a task that reports the given durations per operation, one for each round.
func scriptedTask(name string, useMedian bool, perOp ...time.Duration) task {
	calls := 0
	return task{name: name, useMedian: useMedian, run: func(n int) (time.Duration, error) {
		calls++
		if calls == 1 { // the trial run that chooses n
			return time.Duration(n) * time.Second, nil
		}
		return time.Duration(n) * perOp[calls-2], nil
	}}
}

func TestInterleaveReportsMinimumMedianAndSpread(t *testing.T) {
	var order []int
	results, err := sampleTasksInterleaved([]task{
		scriptedTask("a", false, 5, 4, 6, 9),
		scriptedTask("b", true, 100, 300, 200, 400),
	}, 4, time.Second, func(r, of int) { order = append(order, r, of) })
	require.NoError(t, err)
	require.Equal(t, []int{0, 4, 1, 4, 2, 4, 3, 4}, order)
	require.Equal(t, Measurement{Name: "a", Min: 4000, Median: 5500, Rounds: 4}, results[0].measurement())
	require.Equal(t, Measurement{Name: "b", Min: 100_000, Median: 250_000, Rounds: 4}, results[1].measurement())
	require.EqualError(t, checkSpread(results), "the host is too noisy: medians lie more than 25 % above minima for a 37.5 %; measure again on an idle host, or force it")
	require.NoError(t, checkSpread(results[1:]), "tasks that use the median are exempt")
}

func TestFitsRecoverKnownCosts(t *testing.T) {
	require.Equal(t, Cost{A: 100, B: 3}, fitLine([2]int{10, 110}, 130, 430))
	require.Equal(t, Cost{A: 500}, fitLine([2]int{10, 110}, 500, 400), "never a negative slope")
	send, recv := IO{Flush: 2_000_000, Message: 120_000, Byte: 100}, IO{Flush: 1_500_000, Message: 90_000, Byte: 100}
	price := func(io IO, messages, bytes int64) int64 { return io.Flush + io.Message*messages + io.Byte*bytes }
	trip := func(messages, bytes int64) int64 {
		return 2*price(send, messages, bytes) + 2*price(recv, messages, bytes)
	}
	out, in := fitIO(price(send, 1, 64), price(send, 16, 1024), trip(1, 64), trip(16, 1024), trip(1, largeMessageBytes))
	require.Equal(t, []IO{send, recv}, []IO{out, in})
}

// A minimal real calibration measures every cost and produces a profile that Load accepts.
func TestMeasureProducesLoadableProfile(t *testing.T) {
	p, err := Measure(Options{Dir: t.TempDir(), Rounds: 3, Slice: 200 * time.Microsecond, Force: true})
	require.NoError(t, err)
	require.Equal(t, "measured", p.Origin)
	require.Equal(t, []string{"ops.apply", "ops.snapshot"}, p.Assumed)
	require.NotEmpty(t, p.Hash)
	for _, op := range []protocols.Op{protocols.OpDigest, protocols.OpMAC, protocols.OpSign, protocols.OpVerify, protocols.OpAppVerify} {
		require.Positive(t, p.Ops[op].At(64), op)
	}
	require.Positive(t, p.Fsync+p.PerRecord)
	file := filepath.Join(t.TempDir(), "p.yaml")
	require.NoError(t, os.WriteFile(file, p.Encode(), 0o600))
	again, err := Load(file)
	require.NoError(t, err)
	require.Equal(t, p, again)

	_, err = Measure(Options{Rounds: 1})
	require.EqualError(t, err, "calibration needs at least 3 rounds, not 1")
	_, err = Measure(Options{Dir: filepath.Join(t.TempDir(), "missing")})
	require.ErrorIs(t, err, os.ErrNotExist)
}

func BenchmarkCost(b *testing.B) {
	p, err := Load("pi4")
	require.NoError(b, err)
	for b.Loop() {
		p.Ops[protocols.OpDigest].At(200)
	}
}

// With Options.Real, a round trip is split into two writes, two reads and two wake-ups, and MACs use AES-CMAC.
func TestMeasureSeparatesWakeUpCosts(t *testing.T) {
	const (
		each   = 10 * time.Millisecond // two writes and two reads
		woken  = 4 * time.Millisecond  // waking both processes
		asleep = 6 * time.Millisecond  // extra CPU time if both cores sleep
		late   = 8 * time.Millisecond
	)
	p, err := Measure(Options{Rounds: 3, Slice: 5 * time.Millisecond, Force: true, Dir: t.TempDir(), Real: &Real{Exchange: func(apart bool, connections, _, n int) (wall, cpu time.Duration, err error) {
		cpu = woken + time.Duration(connections)*each
		if apart {
			cpu += asleep
			wall = late
		}
		return time.Duration(n) * (cpu + wall), time.Duration(n) * cpu, nil
	}}})
	require.NoError(t, err)
	require.Equal(t, &Wake{Work: int64(woken) * 1000 / 2, Idle: int64(asleep) * 1000 / 2, Latency: int64(late) * 1000 / 2, Slice: assumedTimeSlice}, p.Wake)
	send := int64(-1)
	for _, m := range p.Measurements {
		if m.Name == "send/64" {
			send = m.Min
		}
	}
	require.NotEqual(t, int64(-1), send)
	require.Equal(t, int64(each)*1000/2-send, p.Recv.Flush+p.Recv.Message)
	require.Contains(t, p.Doc, "TLS")
	// CPU time in excess of the wall time is attributed to going back to sleep.
	w, sleep := fitWakeCosts(100, 100+7*40, 180, 150)
	require.EqualValues(t, 60, sleep)
	require.Equal(t, &Wake{Work: 30, Idle: 25, After: 15, Slice: assumedTimeSlice}, w)

	b, err := newBench(&Options{Dir: t.TempDir(), Real: new(Real)})
	require.NoError(t, err)
	defer b.close()
	s, d := auth.Scope{Use: auth.SealUse, Type: 1}, protocols.Digest{1}
	mac := b.sender.MAC(s, 1, d)
	require.True(t, b.receiver.CheckMAC(s, 0, d, mac[:]))
	hmac, err := auth.NewKeys(1, 1, [32]byte{2}, newTwoNodeDirectory(t), auth.HMAC)
	require.NoError(t, err)
	require.False(t, hmac.CheckMAC(s, 0, d, mac[:]), "the MAC must be AES-CMAC, not HMAC")
}

func newTwoNodeDirectory(t *testing.T) *twoNodeDirectory {
	dir := new(twoNodeDirectory)
	for i := range dir {
		var err error
		dir[i], err = auth.PublicOf([32]byte{byte(i + 1)})
		require.NoError(t, err)
	}
	return dir
}

// Sleeps beyond the longest measured one have the same wake-up latency as that one.
func TestWakeLatencyIsNotExtrapolated(t *testing.T) {
	w := Wake{Latency: 5, Rested: &Cost{Table: [][2]int64{{0, 0}, {1000, 100}, {10000, 300}}}}
	require.EqualValues(t, 5+50, w.Late(500_000))
	require.EqualValues(t, 5+300, w.Late(10_000_000))
	require.EqualValues(t, 5+300, w.Late(3600e9))
	require.EqualValues(t, 5, (&Wake{Latency: 5}).Late(3600e9))
}

func TestDerivedCosts(t *testing.T) {
	for name, single := range map[string]int64{"pi4": 148_000_000, "server": 0} {
		p, err := Load(name)
		require.NoError(t, err)
		d := p.Derived()
		require.Equal(t, single, d.Ed25519.Single)
		require.Positive(t, d.Ed25519.Batched)
		require.Positive(t, d.Ledger.Apply)
		require.Equal(t, p.hash(), d.Hash, "derived costs must not change the hash in stored results")

		d.Ed25519, d.Ledger = Ed25519{1, 2, 3}, Ledger{4, 5}
		stated, err := Parse(name, d.Encode())
		require.NoError(t, err)
		require.Equal(t, d.Ed25519, stated.Derived().Ed25519)
		require.Equal(t, d.Ledger, stated.Derived().Ledger)
	}
}

func TestWiFiBus(t *testing.T) {
	for name, want := range map[string]int64{"pi4": 100e6, "pi4-18": 100e6, "pi5": 250e6, "server": 0} {
		p, err := Load(name)
		require.NoError(t, err)
		require.Equal(t, want, p.WiFiBus, name)
		again, err := Parse(name, p.Encode())
		require.NoError(t, err)
		require.Equal(t, p, again)
	}
}
