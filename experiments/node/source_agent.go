// SPDX-License-Identifier: Apache-2.0

package node

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/edgebft/edgebft/experiments/evidence"
	"github.com/edgebft/edgebft/experiments/internal/roles"
	"github.com/edgebft/edgebft/internal/base/disk"
	"github.com/edgebft/edgebft/internal/cluster"
	"github.com/edgebft/edgebft/internal/follow"
	"github.com/edgebft/edgebft/internal/follow/enrol"
	"github.com/edgebft/edgebft/internal/follow/relay"
	"github.com/edgebft/edgebft/nettcp"
	"github.com/edgebft/edgebft/pag"
	"github.com/edgebft/edgebft/protocols"
	"github.com/edgebft/edgebft/protocols/auth"
	"github.com/edgebft/edgebft/protocols/epoch"
	"github.com/edgebft/edgebft/protocols/smr"
)

const (
	convictionSuffix  = ".conviction"
	convictionVersion = 1
)

// conviction is the content of the file relay-N.conviction in a replica's data directory: the latest proof of
// misbehaviour against relay N.
type conviction struct {
	Version  int             `json:"version"`
	Slot     int             `json:"slot"`
	Encoded  []byte          `json:"conviction"`
	Evidence []evidence.File `json:"evidence"`
}

// sourceAgent connects the daemon to the agent that passes a replica's blocks to the relays. It stores the convictions
// of relays, and serves the agent's reports.
type sourceAgent struct {
	system     *System
	config     *relay.Config
	dir        string // "" if the replica stores nothing
	logger     *slog.Logger
	epochChain []epoch.Link // the chain that the agent has verified; accessed only on its lane

	mu          sync.Mutex
	roster      relay.Report
	convictions [enrol.MaxRelays]conviction
}

// addToHost adds the agent to a replica's host. The agent sends nothing until the cluster has relays.
func (a *sourceAgent) addToHost(h *nettcp.Host, replica protocols.NodeID, adversary protocols.Adversary) (err error) {
	x := a.system
	if cluster.CheckFollowable(x) != nil {
		return nil
	}
	if a.config, err = relayConfig(cluster.Of(x)); err != nil {
		return err
	}
	cfg := follow.Config{
		Ledger: x.Following(),
		Known:  func() []epoch.Link { return cluster.LongestChain(x) },
		HasQuorum: func() bool {
			r, _ := cluster.LatestEpoch(x)
			return h.ConnectedOf(r.Group().Without(replica))+1 >= Quorum(x.Entry, len(r.Members), int(r.F))
		},
		OnEpoch: func(_ *epoch.Record, links []epoch.Link) { a.epochChain = links },
		OnBlock: func(_ protocols.Time, c *smr.Certificate, pieces [][]byte) {
			a.logger.Debug("certified", "height", c.Applied, "root", hex.EncodeToString(c.Root[:]), "pieces", len(pieces))
		},
	}
	hooks := relay.SourceHooks{Saved: a.loadConvictions(), OnConviction: a.onConviction, OnRoster: a.onRoster}
	return h.AddAgent(nettcp.AgentSpec{
		ID: enrol.AgentID(replica), Adversary: adversary,
		New: func() protocols.Node { return roles.NewSource(a.config, replica, cfg, hooks) },
	})
}

// loadConvictions reads the stored convictions, which the agent verifies again.
func (a *sourceAgent) loadConvictions() (encoded [][]byte) {
	entries, _ := os.ReadDir(a.dir) // the host creates the directory, and reports it if it is unreadable
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), convictionSuffix) {
			continue
		}
		var c conviction
		data, err := os.ReadFile(filepath.Join(a.dir, entry.Name()))
		err = cmp.Or(err, json.Unmarshal(data, &c))
		if err == nil && (c.Version != convictionVersion || c.Slot < 0 || c.Slot >= enrol.MaxRelays) {
			err = fmt.Errorf("version %d with slot %d is not supported", c.Version, c.Slot)
		}
		if err != nil {
			a.logger.Warn("cannot read a conviction; the other validators will resend it", "file", entry.Name(), "error", err)
			continue
		}
		a.convictions[c.Slot], encoded = c, append(encoded, c.Encoded)
	}
	return encoded
}

func (a *sourceAgent) onConviction(c relay.Conviction) {
	name := enrol.Name(c.Verdict.Accused)
	a.logger.Warn("a relay was convicted", "relay", name, "kind", c.Verdict.Kind.String(), "barred", c.Barred)
	slot, ok := enrol.Slot(c.Verdict.Accused)
	if !ok {
		return
	}
	files, err := a.evidenceFiles(&c)
	if err != nil {
		a.logger.Error("cannot export the evidence of a conviction", "relay", name, "error", err)
	}
	stored := conviction{convictionVersion, slot, c.Encoded, files}
	a.mu.Lock()
	a.convictions[slot] = stored
	a.mu.Unlock()
	if a.dir != "" {
		data, _ := json.Marshal(stored) // its types always encode
		if err := disk.Replace(filepath.Join(a.dir, name+convictionSuffix), data); err != nil {
			a.logger.Warn("cannot save a conviction; check the disk", "relay", name, "error", err)
		}
	}
}

// evidenceFiles returns the files with which the command "edgebft evidence" verifies a conviction. They include the
// keys of the conviction's epoch.
func (a *sourceAgent) evidenceFiles(c *relay.Conviction) ([]evidence.File, error) {
	if known := cluster.LongestChain(a.system); len(known) > len(a.epochChain) {
		a.epochChain = known
	}
	record, keys := cluster.RecordOf(cluster.Of(a.system), c.RecordEpoch, a.epochChain),
		map[protocols.NodeID]protocols.Digest{}
	for _, m := range record.Members {
		keys[enrol.AgentID(m.ID)] = m.Verify
	}
	for _, r := range cluster.Of(a.system).Followers(record).Relays {
		keys[enrol.RelayID(r.Slot)] = r.Verify
	}
	return evidence.Files(&a.config.Gossip, a.config.Cluster, relay.Path, c.Epochs, []*pag.Verdict{c.Verdict},
		func(id protocols.NodeID) (auth.Public, bool) {
			key, ok := keys[id]
			return auth.Public{Verify: key}, ok
		})
}

func (a *sourceAgent) onRoster(r relay.Report) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.roster = r
}

func (a *sourceAgent) rosterReport() relay.Report {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.roster
}

func (a *sourceAgent) registerHandlers(mux *http.ServeMux) {
	mux.HandleFunc("GET /followers", func(w http.ResponseWriter, _ *http.Request) { writeJSON(w, a.rosterReport()) })
	mux.HandleFunc("GET /evidence", func(w http.ResponseWriter, _ *http.Request) {
		files := []evidence.File{}
		a.mu.Lock()
		for slot := range a.convictions {
			for _, f := range a.convictions[slot].Evidence {
				files = append(files, evidence.File{Name: enrol.Name(enrol.RelayID(slot)) + "/" + f.Name, Data: f.Data})
			}
		}
		a.mu.Unlock()
		writeJSON(w, files)
	})
}

// writeMetrics writes the number of relays in each state. It writes no samples if the receiver is nil or the cluster
// has no relays.
func (a *sourceAgent) writeMetrics(x metricsWriter) {
	x.writeFamily("relays", "gauge", "relays by state: enrolled, gossiping, suspended, barred; absent without relays")
	if a == nil {
		return
	}
	record, _ := cluster.LatestEpoch(a.system)
	if enrolled := len(cluster.Of(a.system).Followers(record).Relays); enrolled > 0 {
		r := a.rosterReport()
		if !r.Active {
			r.Members = nil
		}
		x.writeUint("relays", uint64(enrolled), "state", "enrolled")
		x.writeUint("relays", uint64(len(r.Members)), "state", "gossiping")
		x.writeUint("relays", uint64(len(r.Suspended)), "state", "suspended")
		x.writeUint("relays", uint64(len(r.Barred)), "state", "barred")
	}
}
