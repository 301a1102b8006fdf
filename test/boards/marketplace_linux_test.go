// SPDX-License-Identifier: Apache-2.0

package boards

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

const (
	marketplaceHosts = "192.168.1.11,192.168.1.12,192.168.1.13,192.168.1.14"
	portalHosts      = "192.168.1.11,192.168.1.12"
	firstPortalURL   = "https://192.168.1.11:8443"
	secondPortalURL  = "https://192.168.1.12:8443"
	portalFlags      = "--listen :8443 --mqtt 127.0.0.1:1883 --tls-certificate /var/lib/edgebft-portal/node/https.crt " +
		"--tls-key /var/lib/edgebft-portal/node/https.key"
)

// marketplace is a production site of four boards with cards and shiftable clocks. The first two boards have portals.
// The controller, Prometheus and the sensors are not affected by the boards' faults.
type marketplace struct {
	*site
	sensors []*sensor
}

func newMarketplace(t *testing.T) *marketplace {
	newBoard := func(name string, host int) *board {
		address := fmt.Sprint("192.168.1.", host)
		return &board{
			name: name, sshDestination: address, shell: "/bin/bash", locale: "C",
			bridge: "lan", address: address, router: "192.168.1.1",
		}
	}
	m := &marketplace{site: &site{controller: newBoard("ctl", 10)}}
	for i := range 4 {
		b := newBoard(fmt.Sprint("pi", i+1), 11+i)
		b.hasCard = true
		m.boards = append(m.boards, b)
	}
	flag := shiftableClockFlag(t)
	programs := []string{testenv.Program(t, "edgebft", flag), testenv.Program(t, "edgebftd", flag)}
	m.start(t)
	m.install(t, programs...)
	m.setClocks(t, 0, m.boards...)

	m.run(t, "edgebft portal genesis new shop")
	m.controller.setClock(t, -24*time.Hour) // a saved date is never before the cluster's creation
	m.run(t, "edgebft cluster init edge --protocol quorum --genesis shop/genesis.yaml --keys shop/keys --portals 2 --hosts "+
		marketplaceHosts)
	m.controller.setClock(t, 0)
	m.run(t, "openssl req -x509 -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 "+
		"-subj /CN=portal -addext subjectAltName=IP:192.168.1.11,IP:192.168.1.12 -keyout https.key -out https.crt")
	m.run(t, "edgebft cluster deploy edge --user pi --portals "+portalHosts)
	testenv.Eventually(t, "the status reaches the portals, which still listen on loopback", func() bool {
		return strings.Count(m.status(), "127.0.0.1:8080 on pi@192.168.1.1") == 2 &&
			strings.Count(m.status(), " is up; ") == 2
	})
	m.deployWithTLS(t)
	startPrometheus(t, m.path(""))
	for i := range 3 {
		s := &sensor{name: fmt.Sprint("sensor-", i)}
		m.run(t, "SSL_CERT_FILE=https.crt edgebft portal register "+s.name+".key --key shop/keys/registrar.key "+
			"--maker shop/keys/maker.key --owner shop/keys/alice.key --portal "+firstPortalURL)
		m.sensors = append(m.sensors, s)
		m.startSensor(t, s)
	}
	return m
}

// path returns the path of a file in the operator's home directory, as the test's process sees it.
func (m *marketplace) path(name string) string {
	return filepath.Join(m.controller.diskDir, "home/pi", name)
}

func (m *marketplace) deployWithTLS(t *testing.T) {
	m.run(t, "for d in edge/portal-0 edge/portal-1; do cp https.* $d; echo FLAGS="+portalFlags+" >$d/portal.env; done")
	m.run(t, "edgebft cluster deploy edge --user pi --portals "+portalHosts)
}

func (m *marketplace) startSensor(t *testing.T, s *sensor) {
	s.start(t, m.path(s.name+".key"), firstPortalURL+","+secondPortalURL, m.path("https.crt"))
}

// restartSensors makes the sensors return to the first portal, and check their sequence numbers against the ledger.
func (m *marketplace) restartSensors(t *testing.T) {
	for _, s := range m.sensors {
		s.stop()
		m.startSensor(t, s)
	}
	m.awaitReadings(t)
}

// awaitReadings waits until each sensor has had a reading acknowledged that it sent after this call.
func (m *marketplace) awaitReadings(t *testing.T) {
	counts := make([]int, len(m.sensors))
	for i, s := range m.sensors {
		counts[i], _ = s.progress(t)
	}
	for i, s := range m.sensors {
		testenv.Eventually(t, s.name+" continues", func() bool {
			count, _ := s.progress(t)
			return count >= counts[i]+2
		})
	}
}

// awaitLedgerTime waits until ledger time has advanced by two ticks at the second portal.
func (m *marketplace) awaitLedgerTime(t *testing.T) {
	certificate, err := os.ReadFile(m.path("https.crt"))
	require.NoError(t, err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(certificate)
	client := http.Client{Transport: &http.Transport{TLSClientConfig: config}, Timeout: 5 * time.Second}
	defer client.CloseIdleConnections()
	seen := make(map[json.Number]bool)
	testenv.Eventually(t, "ledger time advances", func() bool {
		res, err := client.Get(secondPortalURL + "/v1/status")
		if err != nil {
			return false
		}
		defer res.Body.Close()
		var status struct{ Time json.Number }
		if json.NewDecoder(res.Body).Decode(&status) == nil && status.Time != "" {
			seen[status.Time] = true
		}
		return len(seen) > 2
	})
}

// setClocks, cutPower and boot return the time at which they have finished.
func (m *marketplace) setClocks(t *testing.T, offset time.Duration, boards ...*board) time.Time {
	for _, b := range boards {
		b.setClock(t, offset)
	}
	return time.Now()
}

func (m *marketplace) cutPower(t *testing.T, boards ...*board) time.Time {
	for _, b := range boards {
		b.cutPower(t)
	}
	return time.Now()
}

func (m *marketplace) boot(t *testing.T, boards ...*board) time.Time {
	for _, b := range boards {
		b.boot(t)
	}
	return time.Now()
}

// expireCertificates replaces the certificates of the replicas and portals by ones that have just expired, both on the
// boards, which must be off, and in the cluster's directory.
func (m *marketplace) expireCertificates(t *testing.T) {
	authority, err := tls.LoadX509KeyPair(m.path("edge/ca.crt"), m.path("edge/ca.key"))
	require.NoError(t, err)
	expire := func(name, installed string) {
		own := m.path("edge/" + name + "/tls.crt")
		text, err := os.ReadFile(own)
		require.NoError(t, err)
		block, _ := pem.Decode(text)
		x, err := x509.ParseCertificate(block.Bytes)
		require.NoError(t, err)
		x.NotAfter = time.Now().Add(-time.Second)
		block.Bytes, err = x509.CreateCertificate(rand.Reader, x, authority.Leaf, x.PublicKey, authority.PrivateKey)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(own, pem.EncodeToMemory(block), 0o644))
		require.FileExists(t, installed)
		mustOutput(t, exec.Command("cp", own, installed))
	}
	for i, b := range m.boards {
		expire(fmt.Sprint("replica-", i), b.cardDir()+"/private/edgebft/node/tls.crt")
	}
	for i, b := range m.boards[:2] {
		expire(fmt.Sprint("portal-", i), b.cardDir()+"/private/edgebft-portal/node/tls.crt")
	}
}
