// SPDX-License-Identifier: Apache-2.0

package observe

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/protocols"
)

// failingApp is an application whose invariant fails from version failsAtVersion on. It records the versions at which
// it is audited.
type failingApp struct {
	registerApp
	applied         uint64
	failsAtVersion  uint64
	auditedVersions *[]uint64
}

func (p *failingApp) Apply([]byte, protocols.Verify) []byte {
	p.applied++
	return nil
}

func (p *failingApp) Version() uint64 { return p.applied }

func (p *failingApp) Root() protocols.Digest { return protocols.Digest{byte(p.applied)} }

func (p *failingApp) Audit() error {
	*p.auditedVersions = append(*p.auditedVersions, p.applied)
	if p.failsAtVersion > 0 && p.applied >= p.failsAtVersion {
		return errors.New("money from nothing")
	}
	return nil
}

func TestApplicationsAreAudited(t *testing.T) {
	for _, c := range []struct {
		name      string
		failsAt   uint64
		gap       uint64
		byzantine bool // replica 0 is not correct
		play      func(apps []protocols.Application)
		auditedAt []uint64
		want      []string
		verdict   Verdict
	}{
		{
			name: "once per version, and the rest at the end", verdict: True, auditedAt: []uint64{1, 2, 3},
			play: func(apps []protocols.Application) {
				for range 2 {
					for _, a := range apps {
						a.Apply(nil, nil)
						a.Root()
						a.Root()
					}
				}
				apps[1].Apply(nil, nil)
			},
		},
		{
			name: "a gap skips checkpoints but not the first one or the end", gap: 3, failsAt: 8, verdict: False,
			auditedAt: []uint64{1, 4, 7, 9}, want: []string{"application 0: after 9 operations: money from nothing"},
			play: func(apps []protocols.Application) {
				for range 9 {
					apps[0].Apply(nil, nil)
					apps[0].Root()
				}
			},
		},
		{
			name: "one replica per state at the end", verdict: True, auditedAt: []uint64{1},
			play: func(apps []protocols.Application) {
				for _, a := range apps {
					a.Apply(nil, nil)
				}
			},
		},
		{
			name: "a broken invariant at a checkpoint", failsAt: 2, verdict: False, auditedAt: []uint64{1, 2},
			want: []string{"application 0: after 2 operations: money from nothing"},
			play: func(apps []protocols.Application) {
				for range 2 {
					apps[0].Apply(nil, nil)
					apps[0].Root()
				}
			},
		},
		{
			name: "a broken invariant at the end", failsAt: 1, verdict: False, auditedAt: []uint64{1},
			want: []string{"application 1: after 1 operations: money from nothing"},
			play: func(apps []protocols.Application) { apps[1].Apply(nil, nil) },
		},
		{
			name: "a Byzantine replica is not audited", failsAt: 1, byzantine: true, verdict: Undecided,
			play: func(apps []protocols.Application) {
				apps[0].Apply(nil, nil)
				apps[0].Root()
			},
		},
		{
			name: "an application that executed nothing is not audited", failsAt: 1, verdict: Undecided,
			play: func(apps []protocols.Application) { apps[0].Root() },
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newCheckerFixture(Config{
				N: 2, AuditGap: c.gap, Correct: func(id protocols.NodeID) bool { return !c.byzantine || id != 0 },
			})
			var auditedAt []uint64
			fresh := func() protocols.Application {
				return &failingApp{failsAtVersion: c.failsAt, auditedVersions: &auditedAt}
			}
			c.play([]protocols.Application{r.Audit(0, fresh)(), r.Audit(1, fresh)()})
			require.Equal(t, c.want, r.finishAndListViolations())
			require.Equal(t, c.auditedAt, auditedAt)
			rep := r.Report()
			require.Equal(t, c.verdict, rep.Application)
			require.NotContains(t, rep.Unchecked, Application)
		})
	}
}

func TestApplicationsWithoutInvariantsAreNotWrapped(t *testing.T) {
	app := new(registerApp)
	got := newCheckerFixture(Config{}).Audit(0, func() protocols.Application { return app })()
	require.Same(t, app, got)
}
