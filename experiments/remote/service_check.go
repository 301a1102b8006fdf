// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/edgebft/edgebft/experiments/internal/followerdir"
	"github.com/edgebft/edgebft/experiments/node"
	"github.com/edgebft/edgebft/internal/base/httpserver"
)

//go:embed script/readable.sh
var checkReadableScript string

// CheckServices checks the portals, HTTP gateways and relays before Deploy changes any replica. Its error also lists
// the problems of the replicas. An unreachable machine is an error only if the options name that machine, because a
// lost portal must not block the deployment of the replicas' certificates.
func CheckServices(ctx context.Context, c *node.Cluster, o Options) ([]Machine, error) {
	if err := o.checkExcludedServices(c); err != nil {
		return nil, err
	}
	o.Look, o.Say = true, func(string, ...any) {}
	var relays []string
	for _, f := range followerdir.Relays(c) {
		relays = append(relays, f.Name)
	}
	portals, portalErr := portalMachines(c, &o)
	gateways, gatewayErr := gatewayMachines(c, &o)
	if len(portals)+len(gateways)+len(relays) == 0 && portalErr == nil && gatewayErr == nil {
		return nil, nil
	}
	var lists [4][]Machine
	var replicaErr, relayErr error
	var group sync.WaitGroup
	group.Go(func() { lists[0], replicaErr = Deploy(ctx, c, o) })
	group.Go(func() { lists[1], portalErr = DeployPortals(ctx, c, o) })
	group.Go(func() { lists[2], gatewayErr = DeployGateways(ctx, c, o) })
	if len(relays) > 0 {
		lists[3], relayErr = DeployFollowers(ctx, c, o, relays...)
	}
	group.Wait()
	all := slices.Concat(lists[:]...)
	named := len(o.Portals) > 0 && portalErr != nil || len(o.Gateways) > 0 && gatewayErr != nil
	unfit := func(m Machine) bool { return m.Found != nil && len(m.Problems) > 0 }
	if replicaErr == nil && !named && !slices.ContainsFunc(all, unfit) {
		return all, nil
	}
	return all, errors.Join(replicaErr, portalErr, gatewayErr, relayErr)
}

// service describes a systemd service whose command-line flags are in a file that the operator edits.
type service struct {
	command, flagsFile   string
	stateDir, workDir    string
	defaultListenAddress string
	// optionalFiles are copied from the identity's directory to the machine's node directory, if they exist.
	optionalFiles []string
}

var (
	portalService = service{
		"portal", localPortalFlagsFile, portalStateDir, "/", "127.0.0.1:8080", []string{"https.crt", "https.key"},
	}
	gatewayService = service{
		"gateway", localGatewayFlagsFile, gatewayStateDir, gatewayNodeDir, "127.0.0.1:8470",
		[]string{"https.crt", "https.key", "token"},
	}
)

// existingOptionalFiles returns the optional files that exist in an identity's directory.
func (s *service) existingOptionalFiles(dir string) (files []file) {
	for _, name := range s.optionalFiles {
		if _, err := os.Lstat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			files = append(files, file{path: s.stateDir + "/node/" + name, mode: "600", sourcePath: filepath.Join(dir, name)})
		}
	}
	return files
}

// The method "problems" checks the flags file in an identity's directory, and the files that the flags refer to.
func (s *service) problems(ctx context.Context, m *machine, dir string, o *Options) (list []string) {
	source := filepath.Join(dir, s.flagsFile)
	text, err := os.ReadFile(source)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return []string{err.Error()}
	}
	args := splitFlags(string(text))
	if o.CheckFlags != nil {
		if err := o.CheckFlags(s.command, args); err != nil {
			list = append(list, fmt.Sprintf("%v; correct FLAGS in %s", err, source))
		}
	}
	copied, local := s.existingOptionalFiles(dir), make(map[string]string)
	for _, flag := range []string{"--tls-certificate", "--tls-key", "--token-file", "--hub-ca", "--mosquitto-password"} {
		name := flagValue(args, flag)
		// systemd provides credentials only while the unit runs.
		if name == "" || strings.HasPrefix(name, "/run/credentials/") || m.Found.rootProblem() != nil {
			continue
		} else if !path.IsAbs(name) {
			name = path.Join(s.workDir, name)
		}
		if i := slices.IndexFunc(copied, func(f file) bool { return f.path == name }); i >= 0 {
			local[flag] = copied[i].sourcePath
		} else if why, err := m.run(ctx, checkReadableScript, nil, s.stateDir, name); err != nil {
			list = append(list, err.Error())
		} else if why = strings.TrimSpace(why); why != "" {
			list = append(list, fmt.Sprintf("%s %s %s on the machine; %s, or correct FLAGS in %s",
				flag, name, why, s.fileRemedy(dir, name), source))
		}
	}
	if certificate, key := local["--tls-certificate"], local["--tls-key"]; certificate != "" && key != "" {
		if _, err := httpserver.LoadKeyPair(certificate, key); err != nil {
			list = append(list, fmt.Sprintf("%v; replace %s and %s with a matching pair", err, certificate, key))
		}
	}
	return list
}

func (s *service) fileRemedy(dir, name string) string {
	if path.Dir(name) == s.stateDir+"/node" && slices.Contains(s.optionalFiles, path.Base(name)) {
		return "put the file in " + dir
	}
	return "put the file there with the owner of " + s.stateDir
}

var (
	flagsAssignmentPattern = regexp.MustCompile(`(?m)^[ \t]*FLAGS[ \t]*=[ \t]*(?:"((?:[^"\\]|\\.)*)"|'([^']*)')?(.*)`)
	flagsWordPattern       = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\S)+`)
	quotedTextPattern      = regexp.MustCompile(`"([^"]*)"|'([^']*)'`)
)

// splitFlags splits the variable FLAGS of an environment file into arguments, as systemd does when it expands $FLAGS.
func splitFlags(env string) (args []string) {
	value := ""
	for _, match := range flagsAssignmentPattern.FindAllStringSubmatch(strings.ReplaceAll(env, "\\\n", ""), -1) {
		value = strings.ReplaceAll(strings.Join(match[1:], ""), `\"`, `"`)
	}
	for _, word := range flagsWordPattern.FindAllString(value, -1) {
		args = append(args, quotedTextPattern.ReplaceAllString(word, "$1$2"))
	}
	return args
}

// flagValue returns the last value of a flag, or "".
func flagValue(args []string, flag string) (value string) {
	for i, arg := range args {
		if rest, ok := strings.CutPrefix(arg, flag+"="); ok {
			value = rest
		} else if arg == flag && i+1 < len(args) {
			value = args[i+1]
		}
	}
	return value
}
