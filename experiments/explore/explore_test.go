// SPDX-License-Identifier: Apache-2.0

package explore

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/scenario"
	"github.com/edgebft/edgebft/internal/base/strict"
	"github.com/edgebft/edgebft/internal/harness/testenv"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/workloads"
)

// testCatalog has BFT, crash fault tolerant and XFT stub protocols. Their schedules are drawn but never run.
func testCatalog() *scenario.Catalog {
	entry := func(name string, m protocols.FaultModel, replicas func(f int) int, more ...protocols.Option) protocols.Entry {
		return protocols.Entry{
			Name: name, FaultModel: m, Replicas: replicas, Complete: true, Hosts: protocols.OnSimulator,
			Messages:   func() *protocols.MessageTable { return protocols.NewMessageTable() },
			NewReplica: func(*protocols.Config) []protocols.Node { return nil },
			NewClient:  func(*protocols.Config) protocols.Client { return nil },
			Options: append(more, []protocols.Option{
				{Name: "batch.max", Kind: protocols.OptionInt, Default: 64, Min: 1, Max: 4096},
				{Name: "timeout", Kind: protocols.OptionDuration, Default: int64(200 * time.Millisecond), Min: int64(time.Millisecond), Max: int64(time.Hour)},
				{Name: "flush", Kind: protocols.OptionBytes, Default: 1 << 16, Min: 1, Max: 1 << 20},
				{Name: "log", Kind: protocols.OptionBool, Default: 1},
				{Name: "order", Kind: protocols.OptionChoice, Choices: []string{"fifo", "lifo"}},
			}...),
			Attacks: []protocols.Attack{{Name: "equivocate", Options: []protocols.Option{{Name: "rounds", Kind: protocols.OptionInt, Default: 3, Min: 1, Max: 9}}}},
		}
	}
	fast := entry("fast-bft", protocols.Byzantine, func(f int) int { return 5*f + 1 })
	fast.Quorum = func(n, f int) int { return n - f }
	return &scenario.Catalog{
		Registry: protocols.NewRegistry(
			fast,
			entry("bft", protocols.Byzantine, func(f int) int { return 3*f + 1 }),
			entry("cft", protocols.Crash, func(f int) int { return 2*f + 1 }),
			entry("xft", protocols.CrossFault, func(f int) int { return 2*f + 1 }, protocols.Option{
				Name: protocols.DeltaOption, Kind: protocols.OptionDuration, Default: int64(100 * time.Millisecond), Min: int64(time.Millisecond), Max: int64(time.Hour),
			}),
		),
		Attacks:    []protocols.Attack{{Name: "silent"}, {Name: "byzzfuzz"}, {Name: "mutate"}},
		Apps:       []scenario.App{{Name: "micro"}, {Name: "kv"}, {Name: "market", Options: marketOptions()}},
		Topologies: []string{"lan", "metro"},
		Profiles:   []string{"pi"},
	}
}

func marketOptions() []protocols.Option {
	app, err := workloads.Lookup("market")
	if err != nil {
		panic(err)
	}
	return app.Options
}

func newSpace(t testing.TB, protocol string, strategies ...string) *Space {
	sp, err := NewSpace(testCatalog(), protocol, strategies...)
	require.NoError(t, err)
	return sp
}

// fakeRunner returns outcomes without running the scenarios.
type fakeRunner func(s *scenario.Scenario) (Outcome, error)

func (f fakeRunner) Run(s *scenario.Scenario) (Outcome, error) { return f(s) }

func TestDrawStaysWithinTheFaultModel(t *testing.T) {
	testenv.Slow(t)
	for _, protocol := range []string{"bft", "fast-bft", "cft", "xft"} {
		t.Run(protocol, func(t *testing.T) {
			sp := newSpace(t, protocol)
			kinds, strategies, sizes, disks := map[string]int{}, map[string]int{}, map[int]int{}, map[string]int{}
			mixtures, wipes, byzantine, clients := map[string]int{}, 0, 0, 0
			for seed := range int64(3000) {
				sched := sp.Draw(seed)
				s := cloneScenario(sched.Scenario)
				require.NoError(t, s.Resolve(sp.catalog), "seed %d", seed)
				strategies[sched.Strategy]++
				sizes[s.N]++
				require.LessOrEqual(t, CalmAt(s), s.Window.Total()*3/4+time.Microsecond, "requests continue after GST")
				require.Greater(t, Bound(sp.entry, s), CalmAt(s))
				faulty, down := map[scenario.Node]bool{}, map[int]bool{}
				for _, a := range s.Adversaries {
					for _, n := range a.Nodes {
						if _, ok := n.Client(); ok {
							clients++
							continue
						}
						faulty[n] = true
						byzantine++
					}
				}
				for _, f := range s.Faults {
					if startsAfterRecovery(f) {
						require.True(t, faulty[f.On.Node], "the loss waits for the previous one")
						delete(faulty, f.On.Node)
					}
					kinds[f.Kind]++
					lasts := f.Kind == "disk-corrupt" || sched.Strategy == "links" && f.Kind == "corrupt"
					if sched.Strategy != devicesStrategy {
						require.Equal(t, !lasts, f.For > 0, "every other fault ends")
					}
					if f.Disk == "wipe" {
						wipes++
					}
					client := len(f.Nodes) > 0 && f.Nodes[0][0] == 'c'
					if lost := f.Disk == "wipe" || f.Disk == "forget"; lost || f.Kind == "disk-corrupt" || f.Kind == "disk-misdirect" || f.Kind == "crash" && !client && s.Volatile() {
						require.NotContains(t, f.Nodes, scenario.Primary, "the victim must be known in advance")
						for _, n := range f.Nodes {
							faulty[n] = true
						}
					}
					disks[f.Disk]++
				}
				require.LessOrEqual(t, len(faulty), s.F, "seed %d: Byzantine or without disk", seed)
				require.Empty(t, sp.excuseForStall(s))
				benign, synchronous := len(faulty) == 0, s.Loss == 0 && s.Reorder == 0 && s.Schedule.Kind == ""
				for _, f := range s.Faults {
					synchronous = synchronous && (f.Kind == "crash" || f.Kind == "slow-link" && f.Jitter == 0 && f.Delay.Std() <= sp.deltaOf(s)/2)
					for _, n := range f.Nodes {
						if r, ok := n.Replica(); ok && !faulty[n] {
							down[r] = true
						}
					}
				}
				switch {
				case benign:
					mixtures["benign"]++
				case synchronous && len(faulty)+len(down) <= s.F:
					mixtures["timely"]++
				default:
					mixtures["anything"]++
				}
			}
			if protocol == "xft" {
				for _, m := range []string{"benign", "timely", "anything"} {
					require.Greater(t, mixtures[m], 600, "%v", mixtures)
				}
			}
			require.Len(t, strategies, len(sp.chosenStrategies)+len(sp.periodicStrategies()), "every strategy is drawn")
			for _, kind := range allFaultKinds {
				require.Positive(t, kinds[kind], "%s", kind)
			}
			require.Positive(t, disks["torn"])
			require.Equal(t, protocol != "cft", disks["forget"] > 0)
			require.GreaterOrEqual(t, len(sizes), 6, "n also exceeds the minimum")
			require.Positive(t, wipes)
			require.Equal(t, protocol != "cft", byzantine > 0)
			require.Equal(t, protocol != "cft", clients > 0)
		})
	}
}

// The strategy pctcp draws message priorities that replace network delays, and draws no Byzantine replicas for
// protocols that do not tolerate them.
func TestPrioritiesAreDrawn(t *testing.T) {
	for _, protocol := range []string{"bft", "cft", "xft"} {
		sp := newSpace(t, protocol, "pctcp")
		depths, messages, byzantine, leaders := map[int]int{}, map[int]int{}, 0, 0
		for seed := range int64(1000) {
			s := sp.Draw(seed).Scenario
			require.NoError(t, s.Resolve(sp.catalog), "seed %d", seed)
			p := &s.Schedule
			require.Equal(t, scenario.PCTCP, p.Kind)
			require.GreaterOrEqual(t, p.For/p.Tick, strict.Duration(256))
			require.LessOrEqual(t, p.For.Std(), CalmAt(s))
			depths[p.Depth]++
			messages[p.Messages]++
			byzantine += len(s.Byzantine())
			for _, f := range s.Faults {
				if len(f.Nodes) > 0 && f.Nodes[0] == scenario.Primary {
					leaders++
					break
				}
			}
		}
		require.Len(t, depths, 3)
		require.Len(t, messages, 6)
		require.Equal(t, protocol != "cft", byzantine > 0)
		require.InDelta(t, 500, leaders, 200, "leaders fail in about half of the schedules")
	}
}

func TestDrawIsAFunctionOfProtocolAndSeed(t *testing.T) {
	a, b := newSpace(t, "bft"), newSpace(t, "bft")
	seen := map[string]bool{}
	for seed := range int64(200) {
		x, y := a.Draw(seed), b.Draw(seed)
		require.Equal(t, x, y)
		require.NoError(t, x.Scenario.Resolve(a.catalog))
		seen[x.Scenario.ID()] = true
	}
	require.Len(t, seen, 200, "each seed gives a different schedule")
}

func TestDrawnScenarioRoundTripsThroughJSON(t *testing.T) {
	sp := newSpace(t, "bft")
	for seed := range int64(300) {
		s := sp.Draw(seed).Scenario
		require.NoError(t, s.Resolve(sp.catalog))
		text, err := s.MarshalJSON()
		require.NoError(t, err)
		back, err := scenario.Parse("drawn.yaml", text)
		require.NoError(t, err, "%s", text)
		require.NoError(t, back.Resolve(sp.catalog))
		require.Equal(t, s.ID(), back.ID(), "%s", text)
	}
}

func TestStrategiesAreChecked(t *testing.T) {
	for _, tt := range []struct{ protocol, strategy, want string }{
		{"bft", "swarn", `unknown strategy "swarn"; did you mean "swarm"?`},
		{"cft", "byzzfuzz", "strategy byzzfuzz does not apply to cft: it does not tolerate Byzantine replicas"},
		{"federaton", "crashes", `did you mean "federation"?`},
		{"nft", "swarm", `unknown protocol "nft"`},
	} {
		_, err := NewSpace(testCatalog(), tt.protocol, tt.strategy)
		require.ErrorContains(t, err, tt.want)
	}
	sp := newSpace(t, "bft", "crashes")
	for seed := range int64(50) {
		require.Equal(t, "crashes", sp.Draw(seed).Strategy)
	}
	f := Finding{Schedule: sp.Draw(3), Seed: 3}
	require.Equal(t, "edgebft check --protocol bft --first-seed 3 --seeds 1 --strategy crashes", f.ReplayLine())
}

func TestCampaignFindsTheLowestSeedWithAnyNumberOfWorkers(t *testing.T) {
	runner := fakeRunner(func(s *scenario.Scenario) (Outcome, error) {
		out := Outcome{Events: 10, Requests: 2}
		if s.Seed%97 == 96 {
			out.Verdict, out.Invariant = Violation, "agreement"
		}
		return out, nil
	})
	for _, jobs := range []int{1, 2, 7} {
		c := Campaign{Space: newSpace(t, "bft"), NewRunner: func() Runner { return runner }, First: 10, Seeds: 1000, Jobs: jobs}
		sum, err := c.Run(context.Background())
		require.NoError(t, err)
		require.Len(t, sum.Findings, 1)
		require.EqualValues(t, 96, sum.Findings[0].Seed)
		require.Equal(t, "agreement", sum.Findings[0].Outcome.Invariant)
		require.Equal(t, "edgebft check --protocol bft --first-seed 96 --seeds 1", sum.Findings[0].ReplayLine())
		require.GreaterOrEqual(t, sum.Ran, 87)
		if jobs == 1 {
			require.Equal(t, 87, sum.Ran, "it stops at the finding")
		}
		require.Equal(t, sum.Ran, sum.Total().Ran)
		require.EqualValues(t, 10*sum.Ran, sum.Events)
	}
}

func TestCampaignCounts(t *testing.T) {
	runner := fakeRunner(func(s *scenario.Scenario) (Outcome, error) {
		switch s.Seed % 5 {
		case 1:
			return Outcome{Verdict: Undecided, Invariant: "linearizability"}, nil
		case 2:
			return Outcome{Verdict: NoProgress, Invariant: "liveness"}, nil
		case 3:
			return Outcome{Verdict: Violation, Invariant: "root"}, nil
		}
		return Outcome{}, nil
	})
	calls := 0
	c := Campaign{Space: newSpace(t, "bft"), NewRunner: func() Runner { return runner }, Seeds: 500, Jobs: 2, KeepGoing: true, Progress: func(Summary) { calls++ }}
	sum, err := c.Run(context.Background())
	require.NoError(t, err)
	require.Equal(t, 500, calls)
	require.Equal(t, Counts{Strategy: "all", Ran: 500, OK: 200, Undecided: 100, NoProgress: 100, Violations: 100, Excused: map[string]int{}}, sum.Total())
	require.Len(t, sum.Findings, 200)
	require.EqualValues(t, 2, sum.Findings[0].Seed)
	require.Len(t, sum.Undecided, maxListedUndecided, "undecided schedules are listed for review")
	require.EqualValues(t, []int64{1, 6}, []int64{sum.Undecided[0].Seed, sum.Undecided[1].Seed})
}

func TestCampaignReportsRunnerErrors(t *testing.T) {
	runner := fakeRunner(func(s *scenario.Scenario) (Outcome, error) {
		if s.Seed == 3 {
			return Outcome{}, errors.New("no such place")
		}
		return Outcome{}, nil
	})
	c := Campaign{Space: newSpace(t, "bft"), NewRunner: func() Runner { return runner }, Seeds: 100, Jobs: 1}
	sum, err := c.Run(context.Background())
	require.ErrorContains(t, err, "seed 3")
	require.ErrorContains(t, err, "no such place")
	require.Equal(t, 3, sum.Ran)

	for _, bad := range []Campaign{{Seeds: 0}, {Seeds: 1, First: -1}, {Seeds: 1, Jobs: -1}} {
		_, err := bad.Run(context.Background())
		require.Error(t, err)
	}
}

func TestCampaignStopsOnCancellation(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	runner := fakeRunner(func(s *scenario.Scenario) (Outcome, error) {
		if s.Seed == 5 {
			cancel()
		}
		return Outcome{}, nil
	})
	c := Campaign{Space: newSpace(t, "bft"), NewRunner: func() Runner { return runner }, Seeds: 1_000_000, Jobs: 1}
	sum, err := c.Run(ctx)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, 6, sum.Ran)
}

func TestPanicIsAViolation(t *testing.T) {
	sp := newSpace(t, "bft")
	out, err := sp.Run(fakeRunner(func(*scenario.Scenario) (Outcome, error) { panic("index out of range") }), sp.Draw(1).Scenario)
	require.NoError(t, err)
	require.Equal(t, Violation, out.Verdict)
	require.Equal(t, "panic", out.Invariant)
	require.Contains(t, out.Detail, "index out of range")
}

func TestExcuseIsProvenFromTheScenario(t *testing.T) {
	sp := newSpace(t, "bft")
	stuck := fakeRunner(func(*scenario.Scenario) (Outcome, error) {
		return Outcome{Verdict: NoProgress, Invariant: "liveness"}, nil
	})
	s := scenario.Default()
	s.Protocol, s.F, s.N = "bft", 1, 4
	out, err := sp.Run(stuck, s)
	require.NoError(t, err)
	require.Equal(t, NoProgress, out.Verdict)

	s.Faults = []scenario.Fault{
		{Kind: "crash", Nodes: replicaNodes([]int{0})},
		{Kind: "crash", Nodes: replicaNodes([]int{1}), For: 1000, Disk: "wipe"},
		{Kind: "crash", Nodes: replicaNodes([]int{2}), For: 1000, Disk: "keep"},
	}
	out, err = sp.Run(stuck, s)
	require.NoError(t, err)
	require.Equal(t, Excused, out.Verdict)
	require.Equal(t, ExcuseBeyondF, out.Invariant)

	for kind, excused := range map[string]bool{"disk-corrupt": true, "disk-misdirect": true, "disk-error": false, "disk-full": false} {
		s.Faults = []scenario.Fault{
			{Kind: "crash", Nodes: replicaNodes([]int{0}), For: 1000, Disk: "forget"},
			{Kind: kind, Nodes: replicaNodes([]int{1}), For: 1000, Corrupt: 1},
		}
		switch f := &s.Faults[1]; kind {
		case "disk-corrupt":
			f.For = 0
		case "disk-misdirect":
			f.Corrupt, f.Misdirect = 0, 1
		default:
			f.Corrupt = 0
		}
		out, err = sp.Run(stuck, s)
		require.NoError(t, err)
		require.Equal(t, excused, out.Verdict == Excused, "%s", kind)
	}
}

// The fake runner reports the violation only if a schedule has a crash, an equivocating replica and a certain option.
func TestShrinkKeepsOnlyTheCauses(t *testing.T) {
	planted := fakeRunner(func(s *scenario.Scenario) (Outcome, error) {
		crash, equivocates := false, false
		for _, f := range s.Faults {
			if f.Kind == "crash" && contains(replicaNumbers(f.Nodes), 1) {
				crash = true
			}
		}
		for _, a := range s.Adversaries {
			if a.Attack == "equivocate" && len(replicaNumbers(a.Nodes)) > 0 {
				equivocates = true
			}
		}
		switch {
		case crash && equivocates && s.Options.Set["batch.max"] != "":
			return Outcome{Verdict: Violation, Invariant: "agreement"}, nil
		case crash:
			return Outcome{Verdict: Violation, Invariant: "root"}, nil // a different violation, which Shrink must not accept
		}
		return Outcome{}, nil
	})
	sp := newSpace(t, "bft")
	shrunk := 0
	for seed := int64(0); shrunk < 5 && seed < 100_000; seed++ {
		sched := sp.Draw(seed)
		out, err := sp.Run(planted, sched.Scenario)
		require.NoError(t, err)
		if out.Invariant != "agreement" {
			continue
		}
		shrunk++
		before := fmt.Sprintf("%+v", sched.Scenario)
		got := Shrink(sp, planted, &Finding{Schedule: sched, Outcome: out}, 2000)
		require.Equal(t, before, fmt.Sprintf("%+v", sched.Scenario), "the finding is not modified")
		require.Equal(t, "agreement", got.Outcome.Invariant)
		s := got.Scenario
		require.Len(t, s.Faults, 1)
		require.Equal(t, replicaNodes([]int{1}), s.Faults[0].Nodes)
		require.Empty(t, s.Faults[0].Disk)
		require.Len(t, s.Adversaries, 1)
		require.Len(t, s.Options.Set, 1)
		require.Equal(t, 1, s.Clients)
		require.Equal(t, "stream", s.Transport)
		require.Zero(t, s.Loss+s.Duplicate+s.Reorder)
		require.Equal(t, sp.entry.Replicas(s.F), s.N)
		require.Less(t, got.Runs, 2000)
		again, err := sp.Run(planted, s)
		require.NoError(t, err)
		require.Equal(t, got.Outcome, again)
	}
	require.Equal(t, 5, shrunk)
}

// Shrinking reduces the depth and length of a priority schedule, or removes it if the violation does not need it.
func TestShrinkOfPriorities(t *testing.T) {
	for needed, want := range map[int]scenario.Schedule{0: {}, 2: {Kind: scenario.PCTCP, Depth: 2}} {
		planted := fakeRunner(func(s *scenario.Scenario) (Outcome, error) {
			if s.Schedule.Depth >= needed {
				return Outcome{Verdict: Violation, Invariant: "agreement"}, nil
			}
			return Outcome{}, nil
		})
		sp := newSpace(t, "bft", "pctcp")
		sched := sp.Draw(0)
		sched.Scenario.Schedule.Depth = 3
		out, err := sp.Run(planted, sched.Scenario)
		require.NoError(t, err)
		got := Shrink(sp, planted, &Finding{Schedule: sched, Outcome: out}, 2000).Scenario.Schedule
		require.LessOrEqual(t, got.For, 2*got.Tick)
		require.Equal(t, want.Kind, got.Kind)
		require.Equal(t, want.Depth, got.Depth)
	}
}

func TestShrinkObeysItsBudget(t *testing.T) {
	sp := newSpace(t, "bft")
	runs := 0
	always := fakeRunner(func(*scenario.Scenario) (Outcome, error) {
		runs++
		return Outcome{Verdict: Violation, Invariant: "x"}, nil
	})
	got := Shrink(sp, always, &Finding{Schedule: sp.Draw(1), Outcome: Outcome{Verdict: Violation, Invariant: "x"}}, 3)
	require.Equal(t, 3, got.Runs)
	require.Equal(t, 3, runs)

	slow := fakeRunner(func(*scenario.Scenario) (Outcome, error) {
		return Outcome{Verdict: NoProgress, Invariant: "liveness", Events: Budget}, nil
	})
	got = Shrink(sp, slow, &Finding{Schedule: sp.Draw(1), Outcome: Outcome{Verdict: NoProgress, Invariant: "liveness"}}, 100)
	require.Equal(t, maxShrinkEvents/Budget, got.Runs, "each run is long")
}

func replicaNumbers(list []scenario.Node) []int {
	var out []int
	for _, n := range list {
		if r, ok := n.Replica(); ok {
			out = append(out, r)
		}
	}
	return out
}

func BenchmarkDraw(b *testing.B) {
	sp := newSpace(b, "bft")
	for i := 0; b.Loop(); i++ {
		s := sp.Draw(int64(i)).Scenario
		if err := cloneScenario(s).Resolve(sp.catalog); err != nil {
			b.Fatal(err)
		}
	}
}

// Bound must not treat retention periods as timeouts, because the expiry of retained data does not unblock a stalled
// cluster. If Bound waited for that expiry, no schedule would ever end with the verdict no-progress.
func TestBoundIgnoresRetentionPeriods(t *testing.T) {
	day := int64(24 * time.Hour)
	for _, memory := range []bool{false, true} {
		e := protocols.Entry{Options: []protocols.Option{{Name: "votes", Kind: protocols.OptionDuration, Default: day, Max: day, Memory: memory}}}
		options, err := protocols.ResolveOptions(e.Options, nil)
		require.NoError(t, err)
		s := &scenario.Scenario{Options: scenario.Options{Resolved: options}}
		require.Equal(t, memory, Bound(&e, s) < time.Minute)
	}
}
