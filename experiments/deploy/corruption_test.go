// SPDX-License-Identifier: Apache-2.0

package deploy

import (
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/experiments/catalog"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// corruption is one way to corrupt a replica's data.
type corruption struct {
	name string
	// corrupt corrupts a file. older is the path of its copy from an earlier round, or "".
	corrupt func(r *rand.Rand, file, older string) error
}

func overwrite(file string, change func(b []byte)) error {
	b, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	change(b)
	return os.WriteFile(file, b, 0o600)
}

var corruptions = []corruption{
	{"a bit", func(r *rand.Rand, file, _ string) error {
		return overwrite(file, func(b []byte) { b[r.IntN(len(b))] ^= 1 << r.IntN(8) })
	}},
	{"a bit of what was written", func(r *rand.Rand, file, _ string) error {
		return overwrite(file, func(b []byte) {
			end := len(b)
			for end > 1 && b[end-1] == 0 {
				end--
			}
			b[r.IntN(end)] ^= 1 << r.IntN(8)
		})
	}},
	{"a sector", func(r *rand.Rand, file, _ string) error {
		return overwrite(file, func(b []byte) {
			at := r.IntN(len(b)) &^ 511
			clear(b[at:min(at+512, len(b))])
		})
	}},
	{"a missing file", func(_ *rand.Rand, file, _ string) error { return os.Remove(file) }},
	{"an older file", func(_ *rand.Rand, file, older string) error {
		if older == "" {
			return os.Remove(file)
		}
		b, err := os.ReadFile(older)
		if err != nil {
			return err
		}
		return os.WriteFile(file, b, 0o600)
	}},
}

// dataFiles returns the non-empty files under a data directory, except the lock.
func dataFiles(t testing.TB, dir string) (files []string) {
	require.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || e.Name() == "lock" || strings.Contains(path, "damaged") {
			return err
		}
		info, err := e.Info()
		if err == nil && info.Size() > 0 {
			files = append(files, path)
		}
		return err
	}))
	return files
}

// awaitServing waits until a replica can serve requests.
func (c *Cluster) awaitServing(t testing.TB, replica int) {
	path := filepath.Join(c.Path(ReplicaName(replica)), node.NodeFile)
	testenv.Eventually(t, ReplicaName(replica)+" is ready", func() bool { return node.Check(path, node.CanServe) == nil })
}

// TestDamageCampaign kills all replicas under load, corrupts one replica's data at random, and restarts them. Every
// acknowledged operation must have been executed exactly once, and the replica must rejoin. For more rounds:
//
//	go test ./experiments/deploy -run TestDamageCampaign -rounds 200 -timeout 0 -v
func TestDamageCampaign(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("slow: starts replicas as real processes, whose work the race detector does not see; run without -short")
	}
	program := buildDaemon(t)
	reg := catalog.Protocols()
	for _, name := range reg.Names() {
		e, err := reg.Lookup(name)
		require.NoError(t, err)
		if !isCoveredByCampaigns(e) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			set := []string{"clients=8", "protocol=" + name}
			for _, o := range e.Options {
				if v, ok := shortLogOptions[o.Name]; ok {
					set = append(set, fmt.Sprintf("options.%s=%d", o.Name, v))
				}
			}
			c := newCluster(t, "always", set...)
			c.requireUp(t, program)
			t.Cleanup(func() { c.logStatusOnFailure(t) })
			l := c.startCounterLoad(t, 1<<60)
			random := rand.New(rand.NewPCG(1, 2))
			older := t.TempDir()
			seen := make(map[string]int)
			for round := range *campaignRounds {
				victim := round % len(c.Replicas)
				l.awaitAcks(t, l.acked.Load()+int64(100+random.IntN(200)))
				for i := range c.Replicas {
					require.NoError(t, c.Fault(Kill, i, ""))
				}
				data := filepath.Join(c.Path(ReplicaName(victim)), node.DataDir)
				files := dataFiles(t, data)
				file := files[random.IntN(len(files))]
				name, err := filepath.Rel(data, file)
				require.NoError(t, err)
				was := filepath.Join(older, fmt.Sprint(victim), name)
				if _, err := os.Stat(was); err != nil {
					was = ""
				}
				h := corruptions[random.IntN(len(corruptions))]
				require.NoError(t, os.RemoveAll(filepath.Join(older, fmt.Sprint(victim, "new"))))
				require.NoError(t, os.CopyFS(filepath.Join(older, fmt.Sprint(victim, "new")), os.DirFS(data)))
				require.NoError(t, h.corrupt(random, file, was))
				require.NoError(t, os.RemoveAll(filepath.Join(older, fmt.Sprint(victim))))
				require.NoError(t, os.Rename(filepath.Join(older, fmt.Sprint(victim, "new")), filepath.Join(older, fmt.Sprint(victim))))
				log := filepath.Join(c.Path(ReplicaName(victim)), logFile)
				before, err := os.ReadFile(log)
				require.NoError(t, err)
				for i := range c.Replicas {
					require.NoError(t, c.Fault(Start, i, program))
				}
				l.awaitAcks(t, l.acked.Load()+100)
				c.awaitServing(t, victim)
				after, err := os.ReadFile(log)
				require.NoError(t, err)
				what := "as if nothing had happened"
				if news := string(after[len(before):]); strings.Contains(news, `"boot":"wiped"`) || strings.Contains(news, "continues as one that lost its disk") {
					what = "as one that lost its disk"
				}
				seen[what]++
				t.Logf("round %d: %s in %s: replica %d continues %s", round, h.name, name, victim, what)
				require.Empty(t, l.wrongResults)
			}
			l.awaitAcks(t, l.acked.Load()+200)
			c.stopAfterCheckpoint(t, l)
			require.Empty(t, l.wrongResults)
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			_, err := c.Status(ctx)
			require.NoError(t, err)
			c.requireAgreement(t)
			t.Logf("%d rounds: %d operations acknowledged, none lost, none executed twice; %v", *campaignRounds,
				l.acked.Load(), seen)
		})
	}
}
