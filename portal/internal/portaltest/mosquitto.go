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

// Mosquitto is a process of the system's Mosquitto broker, with the dynamic security plugin.
type Mosquitto struct {
	// URL includes the administrator's user name, and Password is that user's password.
	URL      *url.URL
	Password string

	t          testing.TB
	program    string
	config     string
	aclFile    string // the plugin's file of users and permissions
	initialACL []byte // the initial content of aclFile, with only the administrator
	cmd        *exec.Cmd
}

// NewMosquitto starts a broker on the given free port, and stops it when the test ends. It skips the test if Mosquitto
// is not installed.
func NewMosquitto(t testing.TB, port int) *Mosquitto {
	t.Helper()
	testenv.Needs(t, "Mosquitto")
	program, err := exec.LookPath("mosquitto")
	if err != nil {
		program, err = exec.LookPath("/usr/sbin/mosquitto") // usually only in root's PATH
	}
	plugins, _ := filepath.Glob("/usr/lib/*/mosquitto_dynamic_security.so")
	if err != nil || len(plugins) == 0 {
		t.Skip("mosquitto or its dynamic security plugin is not installed")
	}
	dir := t.TempDir()
	m := &Mosquitto{
		URL:      &url.URL{Scheme: "mqtt", User: url.User("admin"), Host: fmt.Sprintf("127.0.0.1:%d", port)},
		Password: "of a test", t: t, program: program, config: filepath.Join(dir, "mosquitto.conf"),
	}
	m.aclFile = filepath.Join(dir, "dynamic-security.json")
	if out, err := exec.Command("mosquitto_ctrl", "dynsec", "init", m.aclFile, "admin", m.Password).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if m.initialACL, err = os.ReadFile(m.aclFile); err != nil {
		t.Fatal(err)
	}
	config := fmt.Sprintf("listener %d 127.0.0.1\nplugin %s\nplugin_opt_config_file %s\n", port, plugins[0], m.aclFile)
	if os.Getuid() == 0 {
		config += "user root\n" // other users cannot write to the test's directory
	}
	if err := os.WriteFile(m.config, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	m.Start()
	t.Cleanup(m.Kill)
	return m
}

// Start starts the broker and waits until it accepts clients. The administrator is then the only user. This matches the
// documented setup, which denies Mosquitto write access to its permissions file, because a crash could truncate that
// file.
func (m *Mosquitto) Start() {
	m.t.Helper()
	if err := os.WriteFile(m.aclFile, m.initialACL, 0o600); err != nil { // reset the file, which root can always write
		m.t.Fatal(err)
	}
	m.cmd = exec.Command(m.program, "-c", m.config)
	stderr, err := m.cmd.StderrPipe()
	if err == nil {
		err = m.cmd.Start()
	}
	if err != nil {
		m.t.Fatal(err)
	}
	var log []string
	lines := bufio.NewScanner(stderr)
	for lines.Scan() {
		if strings.HasSuffix(lines.Text(), " running") {
			go func() { _, _ = io.Copy(io.Discard, stderr) }()
			return
		}
		log = append(log, lines.Text())
	}
	m.t.Fatalf("mosquitto exited before it accepted clients: %q", log)
}

// Kill stops the broker with SIGKILL, to simulate a power cut.
func (m *Mosquitto) Kill() {
	if m.cmd != nil {
		_ = m.cmd.Process.Kill()
		_ = m.cmd.Wait()
		m.cmd = nil
	}
}
