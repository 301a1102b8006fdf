// SPDX-License-Identifier: Apache-2.0

package portal

import (
	"bufio"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/edgebft/edgebft/internal/app/founders"
	"github.com/edgebft/edgebft/internal/harness/netns"
	"github.com/edgebft/edgebft/internal/harness/python"
	"github.com/edgebft/edgebft/internal/measure/portalsim"
	"github.com/edgebft/edgebft/netsim"
	"github.com/edgebft/edgebft/portal/client"
	"github.com/edgebft/edgebft/workloads/market"
)

// connectSensor is a script that links its new network namespace to its parent's, and then runs its arguments.
const connectSensor = `ip link add eth0 type veth peer name sensor netns $PPID
	link='ip link set $0 addrgenmode none; ip address add $1/24 dev $0; ip link set $0 up'
	sh -ec "$link" eth0 10.78.0.2
	nsenter --target $PPID --net sh -ec "$link" sensor 10.78.0.1
	exec "$@"`

// The supplied sensor must cost at most 1.25 times the traffic of a simulated device. It runs in its own network
// namespace, whose counters therefore show only its traffic.
func TestSensorTrafficMatchesTheSimulation(t *testing.T) {
	skipIfShort(t)
	interpreter := strings.TrimSpace(python.Run(t, []string{"cryptography"}, "import sys; print(sys.executable)"))
	if !netns.Isolate(t) {
		return
	}
	require.NoError(t, exec.Command("ip", "link", "set", "lo", "up").Run())
	w, dir, key := newTestMarket(t, nil, "protocol=quorum"), t.TempDir(), founders.Seed{1, 31: 1}
	plain := w.startPortal(0)
	w.register(plain, key, 0, 0)
	registrar, err := client.New(plain.url).Account(t.Context(), w.seeds["registrar"])
	require.NoError(t, err)
	_, err = registrar.Send(t.Context(), &market.AccountOpen{Key: market.Key(key.Public()), Scheme: 1},
		market.Signer{Role: market.RoleNewKey, Seed: key})
	require.NoError(t, err)
	require.NoError(t, key.Write(filepath.Join(dir, "sensor.key")))
	plain.Kill()
	certificate := writeCertificate(t, dir, net.IPv4(10, 78, 0, 1))
	url := w.startPortal(0, envPortalListen+"=0.0.0.0:0", envPortalTLS+"="+certificate).url

	sensor := exec.Command("unshare", "--net", "sh", "-ec", connectSensor, "sh", interpreter, "-B", "../python/sensor.py",
		filepath.Join(dir, "sensor.key"), "https://10.78.0.1"+url[strings.LastIndex(url, ":"):])
	sensor.Env, sensor.Stderr = append(os.Environ(), "SSL_CERT_FILE="+certificate, "no_proxy=*"), os.Stderr
	in, err := sensor.StdinPipe()
	require.NoError(t, err)
	out, err := sensor.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, sensor.Start())
	defer func() { _, _ = sensor.Process.Kill(), sensor.Wait() }()
	lines := bufio.NewScanner(out)
	measure := func(count int) traffic {
		_, err := fmt.Fprint(in, strings.Repeat("230\n", count))
		require.NoError(t, err)
		for range count {
			require.True(t, lines.Scan(), "the sensor exited")
		}
		return trafficOf(t, sensor.Process.Pid)
	}
	const readings, tolerance = 100, 1.25
	before := measure(1) // the first reading opens the connection and loads the device's state
	after := measure(readings)

	op, err := w.wallet("alice").Tx(&market.ReadingAppend{})
	require.NoError(t, err)
	request, response := portalsim.RequestSize(true, [][]byte{op}), portalsim.ResponseSize(true, [][]byte{{0, 0}})
	simulated := float64(netsim.WireBytes(netsim.TCP, 1500, 0, request) + netsim.WireBytes(netsim.TCP, 1500, 0, response))
	packets := (after.packets - before.packets) / readings
	const framing = 24 // the bytes of an Ethernet frame that the simulator counts, but Linux does not
	size := (after.bytes-before.bytes)/readings + framing*packets
	t.Logf("per reading: %.0f bytes in %.2f packets; simulated: %.0f bytes without ACKs", size, packets, simulated)
	require.LessOrEqual(t, size, tolerance*simulated)
	require.LessOrEqual(t, (after.dataSent-before.dataSent)/readings, tolerance, "a simulated request is one packet")
	// Whether an ACK needs its own packet depends on the latency, in the simulator as in Linux. With a latency above
	// 40 ms and a pause between readings, both messages have one.
	require.LessOrEqual(t, packets, tolerance*4)
}

// traffic holds the counters of a network namespace. dataSent counts its TCP segments with new data.
type traffic struct{ bytes, packets, dataSent float64 }

func trafficOf(t *testing.T, pid int) traffic {
	fields := func(file, prefix string) (rows [][]string) {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", pid, file))
		require.NoError(t, err)
		for line := range strings.Lines(string(text)) {
			if rest, ok := strings.CutPrefix(strings.TrimSpace(line), prefix); ok {
				rows = append(rows, strings.Fields(rest))
			}
		}
		return rows
	}
	number := func(s string) float64 {
		n, err := strconv.ParseFloat(s, 64)
		require.NoError(t, err)
		return n
	}
	link, tcp := fields("dev", "eth0:")[0], fields("netstat", "TcpExt:")
	return traffic{
		bytes: number(link[0]) + number(link[8]), packets: number(link[1]) + number(link[9]),
		dataSent: number(tcp[1][slices.Index(tcp[0], "TCPOrigDataSent")]),
	}
}

// writeCertificate writes a self-signed certificate and its private key to one file, and returns the file's path.
func writeCertificate(t *testing.T, dir string, address net.IP) string {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{IPAddresses: []net.IP{address}, NotAfter: time.Now().Add(time.Hour)}
	template.Subject.CommonName, template.NotBefore = "portal", time.Now().Add(-time.Hour)
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	path := filepath.Join(dir, "portal.pem")
	require.NoError(t, os.WriteFile(path, slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	), 0o600))
	return path
}
