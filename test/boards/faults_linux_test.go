// SPDX-License-Identifier: Apache-2.0

package boards

import (
	"os"
	"os/exec"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/edgebft/edgebft/internal/harness/netns"
	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// siteFaults are the faults of TestSensorsRunThroughTheFaultsOfASite, in order. Each function injects its fault, waits
// for the report, and returns the time at which the fault ended. The sensors use the first board's portal at the start.
var siteFaults = []struct {
	name string
	run  func(m *marketplace, t *testing.T) (ended time.Time)
	// isTolerated is set if a quorum and the second portal stay healthy, so that no reading may wait long.
	isTolerated bool
}{
	{"power cut", (*marketplace).powerCut, false},
	{"boot in 1970", (*marketplace).bootIn1970, true},
	{"full card", (*marketplace).fullCard, true},
	{"read-only card", (*marketplace).readOnlyCard, true},
	{"lost board", (*marketplace).lostBoard, true},
	{"no collector", (*marketplace).noCollector, false},
	{"too few validators", (*marketplace).tooFewValidators, false},
	{"all clocks behind", func(m *marketplace, t *testing.T) time.Time { return m.bootBehind(t, m.boards) }, false},
	{"two clocks behind", func(m *marketplace, t *testing.T) time.Time { return m.bootBehind(t, m.boards[2:]) }, false},
	{"all clocks in 1970", (*marketplace).allClocksIn1970, false},
	{"wrong date", (*marketplace).wrongDate, false},
	{"new card after a wrong date", (*marketplace).newCardAfterWrongDate, true},
	{"power cut after a new card", (*marketplace).powerCut, false},
	{"expired certificates", (*marketplace).expiredCertificates, false},
	{"restore", (*marketplace).restore, false},
}

// The variable EDGEBFT_TEST_FAULTS selects faults by a regular expression. They are not subtests, because the boards
// that a fault boots must outlive it.
func TestSensorsRunThroughTheFaultsOfASite(t *testing.T) {
	testenv.Long(t)
	requirePackages(t)
	for _, program := range []string{"prometheus", "mkfs.ext4", "openssl"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("needs %s", program)
		}
	}
	if err := exec.Command("python3", "-c", "import cryptography").Run(); err != nil {
		t.Skipf("the sensors need Python with the package cryptography: %v", err)
	}
	if !netns.Isolate(t) {
		return
	}
	t.Setenv("CGO_ENABLED", "0") // build the programs as for a release
	m := newMarketplace(t)
	m.awaitAllClear(t, time.Now())
	m.awaitReadings(t)
	selected := regexp.MustCompile(os.Getenv("EDGEBFT_TEST_FAULTS"))
	for _, f := range siteFaults {
		if !selected.MatchString(f.name) {
			continue
		}
		t.Log("fault:", f.name)
		ended := f.run(m, t)
		m.awaitAllClear(t, ended)
		m.awaitLedgerTime(t)
		m.awaitReadings(t)
		var longest time.Duration
		for _, s := range m.sensors {
			longest = max(longest, s.takeLongestWait())
			s.allowLossAfter(0)
		}
		t.Logf("the slowest reading took %v", longest.Round(100*time.Millisecond))
		if f.isTolerated {
			assert.LessOrEqual(t, longest, reactionLimit, "the slowest reading during: %s", f.name)
		}
		m.restartSensors(t)
	}
}

func (m *marketplace) powerCut(t *testing.T) time.Time {
	m.awaitReport(t, m.cutPower(t, m.boards...), "no quorum.*exit code 4", "EdgebftNextFaultStops")
	return m.boot(t, m.boards...)
}

func (m *marketplace) bootIn1970(t *testing.T) time.Time {
	b := m.boards[0]
	m.cutPower(t, b)
	b.setClock(t, time.Until(time.Unix(60, 0)))
	m.awaitReport(t, m.boot(t, b), "the clocks of replica 0, portal-0 differ", "EdgebftClock 192.168.1.11:8443")
	m.awaitReadings(t)
	return m.setClocks(t, 0, b)
}

func (m *marketplace) fullCard(t *testing.T) time.Time {
	free := m.boards[0].fillCard(t)
	m.awaitReport(t, time.Now(), `portal-0 at \S+ cannot write.*exit code 4`, "EdgebftPortal cannot-write 192.168.1.11")
	m.awaitReadings(t)
	free()
	return time.Now()
}

func (m *marketplace) readOnlyCard(t *testing.T) time.Time {
	b := m.boards[0]
	b.failCard(t)
	m.awaitReport(t, time.Now(), `portal-0 at \S+ cannot write.*exit code 4`, "EdgebftPortal cannot-write 192.168.1.11")
	m.awaitReadings(t)
	const renew = "edgebft cluster cert renew edge --user pi --all"
	out, _ := m.tryRun(t, renew)
	assert.Contains(t, out, "--exclude 0")
	m.cutPower(t, b)
	m.boot(t, b)
	m.run(t, "edgebft cluster deploy edge --user pi")
	return time.Now()
}

func (m *marketplace) lostBoard(t *testing.T) time.Time {
	m.awaitReport(t, m.cutPower(t, m.boards[0]), `portal-0 at \S+ is down.*3 of 4 members`,
		"EdgebftNextFaultStops.*EdgebftPortal stale 192.168.1.11")
	m.awaitReadings(t)
	const showCertificate = "cat /var/lib/edgebft-portal/node/tls.crt"
	before := m.boards[1].runAsRoot(t, showCertificate)
	m.run(t, "edgebft cluster cert renew edge --user pi --all --exclude 0")
	assert.NotEqual(t, before, m.boards[1].runAsRoot(t, showCertificate))
	return m.boot(t, m.boards[0])
}

// systemctl runs a command of systemctl on some boards, and returns the time at which it has finished.
func (m *marketplace) systemctl(t *testing.T, command string, boards ...*board) time.Time {
	for _, b := range boards {
		b.runAsRoot(t, "systemctl --no-block "+command)
	}
	return time.Now()
}

func (m *marketplace) noCollector(t *testing.T) time.Time {
	m.awaitReport(t, m.systemctl(t, "stop edgebft-portal", m.boards[:2]...),
		"stood still for .*no portal collects clock readings; restore portal-0.*exit code 4",
		"EdgebftLedgerTime (no-collector|not-ordered)")
	return m.systemctl(t, "start edgebft-portal", m.boards[:2]...)
}

func (m *marketplace) tooFewValidators(t *testing.T) time.Time {
	m.awaitReport(t, m.systemctl(t, "stop edgebft", m.boards[2:]...),
		"stood still for .*restore replica 2 at 192.168.1.13:7000, replica 3 at 192.168.1.14:7000.*exit code 4",
		"EdgebftLedgerTime too-few-answers.*EdgebftValidatorSilent 192.168.1.13")
	return m.systemctl(t, "start edgebft", m.boards[2:]...)
}

// bootBehind cuts the site's power. Some boards then boot with a date that they saved half an hour ago.
func (m *marketplace) bootBehind(t *testing.T, boards []*board) time.Time {
	m.cutPower(t, m.boards...)
	m.setClocks(t, -30*time.Minute, boards...)
	m.awaitReport(t, m.boot(t, m.boards...), `clock offset: -30m\ds.*the clocks of .*replica 2, replica 3.* differ`,
		"EdgebftClock 192.168.1.14")
	m.awaitLedgerTime(t)
	m.awaitReadings(t)
	return m.setClocks(t, 0, boards...)
}

// allClocksIn1970 stops ledger time, which cannot run before the cluster's creation.
func (m *marketplace) allClocksIn1970(t *testing.T) time.Time {
	m.awaitReport(t, m.setClocks(t, time.Until(time.Unix(60, 0)), m.boards...),
		`stood still for .*check the system clocks of replica 0 at \S+ \(clock offset -.*exit code 4`,
		"EdgebftClock.*EdgebftLedgerTime too-few-answers.*EdgebftValidatorSilent")
	return m.setClocks(t, 0, m.boards...)
}

// wrongDate imitates a time server that is 30 days ahead for a few seconds.
func (m *marketplace) wrongDate(t *testing.T) time.Time {
	m.awaitReport(t, m.setClocks(t, 30*24*time.Hour, m.boards...), "the clocks of replica 0, .* differ", "EdgebftClock")
	m.awaitLedgerTime(t) // the ledger has now seen the wrong date
	corrected := m.setClocks(t, 0, m.boards...)
	m.awaitLedgerTime(t)
	assert.LessOrEqual(t, time.Since(corrected), reactionLimit, "until ledger time advances again")
	return corrected
}

// newCardAfterWrongDate lets the first portal send request timestamps that are a day ahead, and then loses its record of
// them.
func (m *marketplace) newCardAfterWrongDate(t *testing.T) time.Time {
	b := m.boards[0]
	m.cutPower(t, b)
	b.setClock(t, 24*time.Hour)
	m.awaitReport(t, m.boot(t, b), `portal-0 at \S+ is up.*the clocks of replica 0, portal-0 differ`, "EdgebftClock")
	m.restartSensors(t)
	m.awaitReport(t, m.cutPower(t, b), `portal-0 at \S+ is down`, "EdgebftPortal stale 192.168.1.11")
	m.bootWithBlankDisk(t, b)
	b.setClock(t, 0)
	m.run(t, "ssh-keygen -R "+b.address)
	m.acceptHostKey(t, b)
	m.run(t, "edgebft cluster deploy edge --user pi")
	deployed := time.Now()
	m.restartSensors(t)
	return deployed
}

func (m *marketplace) expiredCertificates(t *testing.T) time.Time {
	m.cutPower(t, m.boards...)
	m.expireCertificates(t)
	m.awaitReport(t, m.boot(t, m.boards...), "expired on .*cert renew edge --user.*exit code 4", "EdgebftCertificateEnds")
	m.run(t, "edgebft cluster cert renew edge --user pi")
	return time.Now()
}

func (m *marketplace) restore(t *testing.T) time.Time {
	backedUp := make([]int, len(m.sensors))
	for i, s := range m.sensors {
		_, backedUp[i] = s.progress(t)
	}
	anchor := regexp.MustCompile(`[0-9a-f]{64}`).FindString(m.run(t, "edgebft cluster backup edge edge.backup | grep ^anchor"))
	m.awaitReadings(t)
	m.run(t, "edgebft cluster uninstall edge --user pi --force")
	m.awaitReport(t, time.Now(), "no quorum.*exit code 4", "EdgebftNextFaultStops")
	for i, s := range m.sensors {
		s.allowLossAfter(backedUp[i])
	}
	m.run(t, "rm -r edge/*") // Prometheus keeps watching the directory
	m.run(t, "edgebft cluster restore edge.backup edge --keys shop/keys --anchor "+anchor+" --hosts "+marketplaceHosts)
	m.deployWithTLS(t)
	return time.Now()
}
