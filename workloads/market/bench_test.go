// SPDX-License-Identifier: Apache-2.0

package market

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/base/proc"
	"github.com/edgebft/edgebft/protocols"
)

// genesisWithAccounts returns a genesis with n extra accounts, numbered from 1001.
func genesisWithAccounts(n int) *Genesis {
	g := kitGenesis(modelledScheme, withParam(OpenObjects, 1<<30), withDevice("d1"))
	g.FirstAccount = 1 << 40
	for i := range uint64(n) {
		var key Key
		binary.BigEndian.PutUint64(key[:], i+1)
		g.Accounts = append(g.Accounts, GenesisAccount{ID: 1001 + i, Key: key, Balance: 1 << 30, FreeStake: 1000})
	}
	return g
}

func acceptAll(protocols.SigCheck) bool { return true }

// dummySignedTx builds a transaction with a dummy signature.
func dummySignedTx(b testing.TB, sender, nonce uint64, p Payload) []byte {
	op, err := Sign(dummyScheme{}, Envelope{Chain: kitChain, Sender: sender, Nonce: nonce, ValidUntil: Forever}, p, Signer{Account: sender})
	require.NoError(b, err)
	return op
}

type dummyScheme struct{}

func (dummyScheme) Public(s [32]byte) [32]byte          { return s }
func (dummyScheme) Sign([32]byte, []byte) (s [64]byte)  { return s }
func (dummyScheme) Verify(_ [32]byte, _, _ []byte) bool { return true }

// BenchmarkVerified measures the throughput of one core, including signature verification.
func BenchmarkVerified(b *testing.B) {
	var app realScheme
	g := genesisWithAccounts(1000)
	g.Accounts[len(g.Accounts)-1].Key = app.Public(seedOf("payer"))
	payer := g.Accounts[len(g.Accounts)-1].ID
	s, err := New(g)
	require.NoError(b, err)
	ops := make([][]byte, b.N)
	for i := range ops {
		ops[i], err = Sign(app, Envelope{Chain: kitChain, Sender: payer, Nonce: uint64(i) + 1, ValidUntil: Forever},
			&Transfer{To: 1001 + uint64(i%999), Amount: 1}, Signer{Account: payer, Seed: seedOf("payer")})
		require.NoError(b, err)
	}
	measureThroughput(b, s, ops, 256, func(c protocols.SigCheck) bool { return app.Verify(c.Key, c.Message, c.Signature) })
}

// measureThroughput applies ops, which must all succeed. It releases versions every 256 transactions and computes the
// root every rootEvery transactions (0: never). It reports transactions per CPU second, including garbage collection.
// Because the machine may be busy, it also reports the rate of the fastest tenth of the batches of 256.
func measureThroughput(b *testing.B, s *State, ops [][]byte, rootEvery int, verify protocols.Verify) {
	b.ReportAllocs()
	runtime.GC()
	before := proc.CPUTime()
	var batches []time.Duration
	b.ResetTimer()
	began := time.Now()
	for i, op := range ops {
		if code := CodeOf(s.Apply(op, verify)); code != OK {
			b.Fatalf("transaction %d: %v", i, code)
		}
		if i%256 == 255 {
			s.Release(s.Version())
		}
		if rootEvery != 0 && i%rootEvery == rootEvery-1 {
			s.Root()
		}
		if i%256 == 255 {
			now := time.Now()
			batches = append(batches, now.Sub(began))
			began = now
		}
	}
	b.ReportMetric(float64(len(ops))/(proc.CPUTime()-before).Seconds(), "tx/s/core")
	if rootEvery == 256 && len(batches) > 0 {
		slices.Sort(batches)
		b.ReportMetric(256/batches[len(batches)/10].Seconds(), "tx/s/undisturbed")
	}
}

func transfers(b *testing.B, accounts int) [][]byte {
	ops := make([][]byte, b.N)
	for i := range ops {
		from := uint64(i*7919) % uint64(accounts)
		ops[i] = dummySignedTx(b, 1001+from, uint64(i/accounts)+1, &Transfer{To: 1001 + (from+13)%uint64(accounts), Amount: 1})
	}
	return ops
}

func BenchmarkTransfer(b *testing.B) {
	for _, c := range []struct {
		name      string
		rootEvery int
	}{{"apply", 0}, {"root-256", 256}, {"root-25600", 25600}} {
		b.Run(c.name, func(b *testing.B) {
			const accounts = 100_003
			s, err := New(genesisWithAccounts(accounts))
			require.NoError(b, err)
			measureThroughput(b, s, transfers(b, accounts), c.rootEvery, acceptAll)
		})
	}
}

// BenchmarkMarket measures a mix of transaction types while the clock ticks. Each round has one bond-mode auction with
// five bidders, four channels that are opened and claimed, and ten transfers. The root is computed every 256
// transactions.
func BenchmarkMarket(b *testing.B) {
	const accounts = 20_000
	g := genesisWithAccounts(accounts)
	g.Devices = nil
	const devices = 512
	for i := range uint64(devices) {
		var key Key
		binary.BigEndian.PutUint64(key[8:], i+1)
		g.Devices = append(g.Devices, GenesisDevice{Key: key, Model: fill16(0x4D), Owner: 1001 + i, CheckedIn: true})
	}
	s, err := New(g)
	require.NoError(b, err)
	nonces := make(map[uint64]uint64)
	var ops [][]byte
	add := func(sender uint64, p Payload) uint64 {
		nonces[sender]++
		ops = append(ops, dummySignedTx(b, sender, nonces[sender], p))
		return nonces[sender]
	}
	now, tick := uint64(0), uint64(0)
	clock := func() {
		now, tick = now+100, tick+1
		op, err := NewClockTick(kitChain, tick, []ClockReport{{Replica: 0, Time: now}, {Replica: 1, Time: now}, {Replica: 2, Time: now}})
		require.NoError(b, err)
		ops = append(ops, op)
	}
	next := uint64(0)
	someone := func() uint64 {
		next = (next*6364136223846793005 + 1442695040888963407)
		return 2001 + (next>>33)%(accounts-2000)
	}
	for len(ops) < b.N {
		const width = 64 // number of concurrent auctions
		var ids [width]ID
		var bidders [width][5]uint64
		first := (tick * width) % devices
		for i := range ids {
			d := g.Devices[first+uint64(i)]
			n := add(d.Owner, &AuctionOpen{Device: DeviceID(d.Key), Kind: FirstPrice, Mode: Bond, Bond: 10, Term: 1000, CommitUntil: now + 100, RevealUntil: now + 200, PayMS: 1000})
			ids[i] = AuctionID(kitChain, DeviceID(d.Key), d.Owner, n)
			for j := range bidders[i] {
				who := 2001 + (uint64(i*5+j)+tick*320)%(accounts-2000)
				bidders[i][j] = who
				add(who, &BidCommit{ids[i], BidCommitment(kitChain, ids[i], who, uint64(100-j), Hash{}), 10})
			}
			for range 4 {
				payer, payee := someone(), someone()
				if payer == payee {
					payee = 1001
				}
				n := add(payer, &ChannelOpen{payee, 100, 1000, 0})
				add(payee, &ChannelClaim{Channel: ChannelID(kitChain, payer, payee, n), Cum: 60})
			}
			for range 10 {
				add(someone(), &Transfer{To: someone(), Amount: 3})
			}
		}
		clock()
		for i := range ids {
			for j, who := range bidders[i] {
				add(who, &BidReveal{ids[i], uint64(100 - j), Hash{}})
			}
		}
		clock()
		for i := range ids {
			add(bidders[i][0], &AwardPay{ids[i], 100})
			add(g.Devices[first+uint64(i)].Owner, &KeyDeliver{Auction: ids[i], SealedKey: make([]byte, 80)})
		}
	}
	measureThroughput(b, s, ops[:b.N], 256, acceptAll)
}

func BenchmarkRegister(b *testing.B) {
	s, err := New(genesisWithAccounts(10))
	require.NoError(b, err)
	ops := make([][]byte, b.N)
	oem := accountNamed("oem")
	for i := range ops {
		var key Key
		binary.BigEndian.PutUint64(key[:], uint64(i+1))
		op, err := Sign(dummyScheme{}, Envelope{Chain: kitChain, Sender: oem, Nonce: uint64(i + 1), ValidUntil: Forever},
			&DeviceRegister{DeviceKey: key, Model: fill16(0x4D), Attrs: []Attr{{1, 2}, {3, 4}}},
			Signer{Account: oem}, Signer{Role: RoleOwner, Account: 1001}, Signer{Role: RoleDevice})
		require.NoError(b, err)
		ops[i] = op
	}
	measureThroughput(b, s, ops, 256, acceptAll)
}

func BenchmarkSnapshot(b *testing.B) {
	s, err := New(genesisWithAccounts(100_000))
	require.NoError(b, err)
	s.Root()
	var snap bytes.Buffer
	require.NoError(b, s.Snapshot(&snap))
	b.Run("write", func(b *testing.B) {
		b.SetBytes(int64(snap.Len()))
		for range b.N {
			require.NoError(b, s.Snapshot(io.Discard))
		}
	})
	b.Run("restore", func(b *testing.B) {
		b.SetBytes(int64(snap.Len()))
		for range b.N {
			require.NoError(b, s.Restore(bytes.NewReader(snap.Bytes())))
		}
	})
}

// BenchmarkMillionDevices measures the memory of a state, and the CPU time to snapshot and restore it. The state has a
// million devices with four attributes each, sold to a thousand owners. Run it with -benchtime 1x.
func BenchmarkMillionDevices(b *testing.B) {
	const devices = 1_000_000
	genesis := func(n uint64) *Genesis {
		g := genesisWithAccounts(1000)
		for i := range n {
			d := g.Devices[0]
			d.Key, d.Owner, d.MinPrice = numberedKey(i), 1001+i%1000, i
			d.Attrs = []Attr{{1, uint32(i)}, {2, uint32(i >> 4)}, {3, 3}, {4, 4}}
			g.Devices = append(g.Devices, d)
		}
		return g
	}
	s, err := New(genesis(devices))
	require.NoError(b, err)
	file, err := os.Create(filepath.Join(b.TempDir(), "snapshot"))
	require.NoError(b, err)
	defer file.Close()
	used := func() float64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc) / 1e6
	}
	b.ReportMetric(used(), "MB")
	for range b.N {
		root := s.Root()
		begin := proc.CPUTime()
		require.NoError(b, s.Snapshot(file))
		b.ReportMetric((proc.CPUTime() - begin).Seconds(), "s/write")
		size, err := file.Seek(0, io.SeekEnd)
		require.NoError(b, err)
		b.ReportMetric(float64(size)/1e6, "MB/file")
		_, err = file.Seek(0, io.SeekStart)
		require.NoError(b, err)
		begin = proc.CPUTime()
		require.NoError(b, s.Restore(file))
		b.ReportMetric((proc.CPUTime() - begin).Seconds(), "s/read")
		require.Equal(b, root, s.Root())
	}
	b.ReportMetric(used(), "MB/restored")
	runtime.KeepAlive(s)
	status, _ := os.ReadFile("/proc/self/status") // only on Linux
	if _, peak, ok := strings.Cut(string(status), "VmHWM:"); ok {
		var kB float64
		_, err := fmt.Sscan(peak, &kB)
		require.NoError(b, err)
		b.ReportMetric(kB/1e3, "MB/peak")
	}
}

func BenchmarkDecode(b *testing.B) {
	op := dummySignedTx(b, 1001, 1, &Transfer{To: 1002, Amount: 1})
	s, err := New(genesisWithAccounts(10))
	require.NoError(b, err)
	b.ReportAllocs()
	for range b.N {
		if p, _ := s.parseTx(op, 1); p == nil {
			b.Fatal("refused")
		}
	}
}

// BenchmarkClearing measures clearing a slot and computing the root, with orders from 10,000 households, half of them
// buyers.
func BenchmarkClearing(b *testing.B) {
	const households = 10_000
	g := genesisWithAccounts(households)
	g.Rules = tier2RulesVersion
	withTier2(g)
	s, err := New(g)
	require.NoError(b, err)
	k, r := &kit{t: b, scheme: modelledScheme, s: s}, rand.New(rand.NewPCG(1, 2))
	var clearing time.Duration
	for n := uint64(1); b.Loop(); n++ {
		b.StopTimer()
		require.Equal(b, OK, CodeOf(s.Apply(dummySignedTx(b, 160, n, &SlotOpen{1, n, n, 5, 40}), acceptAll)))
		for i := range uint64(households) {
			order := &EnergyOrder{1, n, Side(1 + i%2), 1 + r.Uint32N(2000), 5 + r.Uint32N(36)}
			require.Equal(b, OK, CodeOf(s.Apply(dummySignedTx(b, 1001+i, n, order), acceptAll)))
		}
		tick := k.tickTo(n, 0, 1, 2)
		s.Release(s.Version())
		s.Root()
		b.StartTimer()
		began := time.Now()
		s.Apply(tick, acceptAll)
		clearing += time.Since(began)
		s.Root()
		if v, _ := s.Slot(SlotID(1, n)); v.MatchedWh == 0 {
			b.Fatal("nothing was traded")
		}
	}
	b.ReportMetric(1000*clearing.Seconds()/float64(b.N), "ms-without-root/op")
}
