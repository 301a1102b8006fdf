// SPDX-License-Identifier: Apache-2.0

package portaltest

import (
	"bufio"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/edgebft/edgebft/internal/harness/testenv"
)

// Mosquitto is one with the dynamic security plugin, as its package brings it, in a process of its own.
type Mosquitto struct {
	// URL names its administrator, who has the Password.
	URL      *url.URL
	Password string

	t       testing.TB
	program string
	config  string
	rights  string // file that says who the administrator is
	fresh   []byte // its content
	cmd     *exec.Cmd
}

// NewMosquitto starts one at a free port, which ends with the test. Where none is installed the test is skipped.
func NewMosquitto(t testing.TB, port int) *Mosquitto {
	t.Helper()
	testenv.Needs(t, "Mosquitto")
	program, err := exec.LookPath("mosquitto")
	if err != nil {
		program, err = exec.LookPath("/usr/sbin/mosquitto") // which only root finds
	}
	plugins, _ := filepath.Glob("/usr/lib/*/mosquitto_dynamic_security.so")
	if err != nil || len(plugins) == 0 {
		t.Skip("there is no mosquitto with its dynamic security plugin here")
	}
	dir := t.TempDir()
	m := &Mosquitto{
		URL:      &url.URL{Scheme: "mqtt", User: url.User("admin"), Host: fmt.Sprintf("127.0.0.1:%d", port)},
		Password: "of a test", t: t, program: program, config: filepath.Join(dir, "mosquitto.conf"),
	}
	m.rights = filepath.Join(dir, "dynamic-security.json")
	if out, err := exec.Command("mosquitto_ctrl", "dynsec", "init", m.rights, "admin", m.Password).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if m.fresh, err = os.ReadFile(m.rights); err != nil {
		t.Fatal(err)
	}
	config := fmt.Sprintf("listener %d 127.0.0.1\nplugin %s\nplugin_opt_config_file %s\n", port, plugins[0], m.rights)
	if os.Getuid() == 0 {
		config += "user root\n" // others may not write to the test's directory
	}
	if err := os.WriteFile(m.config, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	m.Start()
	t.Cleanup(m.Kill)
	return m
}

// Start returns when it takes clients. It knows nobody but the administrator then: as documented it cannot write the file with their
// rights, which a crash could cut off.
func (m *Mosquitto) Start() {
	m.t.Helper()
	if err := os.WriteFile(m.rights, m.fresh, 0o600); err != nil { // root can
		m.t.Fatal(err)
	}
	m.cmd = exec.Command(m.program, "-c", m.config)
	said, err := m.cmd.StderrPipe()
	if err == nil {
		err = m.cmd.Start()
	}
	if err != nil {
		m.t.Fatal(err)
	}
	var log []string
	lines := bufio.NewScanner(said)
	for lines.Scan() {
		if strings.HasSuffix(lines.Text(), " running") {
			go func() { _, _ = io.Copy(io.Discard, said) }()
			return
		}
		log = append(log, lines.Text())
	}
	m.t.Fatalf("mosquitto ended before it took clients: %q", log)
}

// Kill ends it with SIGKILL, as a loss of power does.
func (m *Mosquitto) Kill() {
	if m.cmd != nil {
		_ = m.cmd.Process.Kill()
		_ = m.cmd.Wait()
		m.cmd = nil
	}
}
