// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
)

// effectiveSSHConfig returns the options of a destination after ssh has applied its configuration. It does not connect.
func (s *sshClient) effectiveSSHConfig(ctx context.Context) (map[string]string, error) {
	args := []string{"-G"}
	if s.configFile != "" {
		args = append(args, "-F", s.configFile)
	}
	out, err := exec.CommandContext(ctx, "ssh", append(args, "--", s.destination)...).Output()
	if err != nil {
		return nil, err
	}
	settings := make(map[string]string)
	for line := range strings.Lines(string(out)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		settings[key] = value
	}
	if settings["hostname"] == "" {
		return nil, fmt.Errorf("ssh -G %s returned no host name", s.destination)
	}
	return settings, nil
}

func usesProxy(settings map[string]string) bool {
	return settings["proxyjump"] != "" || settings["proxycommand"] != ""
}

// hostName returns the host that ssh connects to.
func (s *sshClient) hostName(ctx context.Context) (string, error) {
	settings, err := s.effectiveSSHConfig(ctx)
	return settings["hostname"], err
}
