// SPDX-License-Identifier: Apache-2.0

// Command notices copies the licence notices of all third-party material in edgebft and edgebftd into a directory. Run
// it in the module's root. It fails if a linked module or an embedded file has no notice.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// ownFiles matches the embedded files that are this project's work. Any other embedded file needs a notice in its
// directory.
var ownFiles = regexp.MustCompile(`^(internal/cli/scaffold/templates/.*|(` + strings.Join([]string{
	"deploy/systemd", "experiments/(choose/examples|figure|remote/script|report|suite/suites)", "internal/measure/netref",
	"netsim/(export/page|profile/data|topology/data|topology/shapes)", "portal/internal/page/(html|static)",
	"abstract/(chain|quorum|zlight)", "internal/(consensus/edge|base/canonical(/strictgen)?)",
}, "|") + `)/[^/]*)$`)

// unusualNotices lists, by module, the notices that the search would miss: their names do not match noticeNamePattern,
// or they are outside the directories of the linked packages.
var unusualNotices = map[string][]string{
	"github.com/eclipse/paho.mqtt.golang": {"edl-v10", "epl-v20"},
	"github.com/golang/freetype":          {"licenses/ftl.txt", "licenses/gpl.txt"},
	"golang.org/x/image":                  {"font/gofont/ttfs/README"}, // the Go fonts
}

// modulesWithoutNotice lists module versions that were published without a licence file.
var modulesWithoutNotice = []string{"github.com/anacrolix/sync@v0.3.0"}

var (
	noticeNamePattern = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)(-[^.]*)?(\.(md|txt))?$|\.licen[cs]e$`)
	copyrightPattern  = regexp.MustCompile(`(?i)copyright +(\(c\)|©|\d{4})|@license`)
)

// linkedPackage and module hold the output of go list.
type (
	linkedPackage struct {
		Dir, Root  string
		EmbedFiles []string
		Module     *module // nil in the standard library
	}
	module struct {
		Path, Version, Dir string
		Main               bool
	}
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: notices DIRECTORY")
		os.Exit(2)
	}
	if err := install(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "notices:", err)
		os.Exit(1)
	}
}

func install(dir string) error {
	list := exec.Command("go", "list", "-deps", "-json=Dir,Root,EmbedFiles,Module", "./cmd/edgebft", "./cmd/edgebftd")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return err
	}
	all := make(notices)
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p linkedPackage
		if err := d.Decode(&p); err != nil {
			return err
		}
		if err := all.addPackage(&p); err != nil {
			return err
		}
	}
	for name, source := range all {
		text, err := os.ReadFile(source)
		if err != nil {
			return err
		}
		target := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(target), 0o755), os.WriteFile(target, text, 0o644)); err != nil {
			return err
		}
	}
	return nil
}

// notices maps the installed name of each notice to its source file.
type notices map[string]string

func (n notices) addPackage(p *linkedPackage) error {
	m := p.Module
	if m == nil {
		m = &module{Path: "go", Dir: p.Root}
	}
	dir, err := filepath.Rel(m.Dir, p.Dir)
	if err != nil {
		return err
	}
	for _, name := range p.EmbedFiles {
		if name = path.Join(dir, name); !n.addDir(m, path.Dir(name)) && m.Main {
			if err := checkOwnFile(m, name); err != nil {
				return err
			}
		}
	}
	for ; dir != "."; dir = path.Dir(dir) { // vendored code has its own notice
		n.addDir(m, dir)
	}
	for _, name := range unusualNotices[m.Path] {
		n[path.Join(m.Path, name)] = filepath.Join(m.Dir, name)
	}
	if !m.Main && !n.addDir(m, ".") && !slices.Contains(modulesWithoutNotice, m.Path+"@"+m.Version) {
		return fmt.Errorf("%s has no licence file in %s", m.Path, m.Dir)
	}
	return nil
}

// addDir adds the notices in a directory of a module, and reports whether there are any.
func (n notices) addDir(m *module, dir string) (found bool) {
	entries, _ := os.ReadDir(filepath.Join(m.Dir, dir)) // no error is expected: "go list" has just read this directory
	for _, e := range entries {
		if !e.IsDir() && noticeNamePattern.MatchString(e.Name()) {
			n[path.Join(m.Path, dir, e.Name())], found = filepath.Join(m.Dir, dir, e.Name()), true
		}
	}
	return found
}

// checkOwnFile returns an error unless an embedded file is this project's work.
func checkOwnFile(m *module, name string) error {
	text, err := os.ReadFile(filepath.Join(m.Dir, name))
	if err == nil && (!ownFiles.MatchString(name) || strings.Contains(name, ".min.") || copyrightPattern.Match(text)) {
		return fmt.Errorf("%s is embedded without a licence file; give third-party material its own directory with a "+
			"LICENSE, or add the project's own files to ownFiles in internal/tools/notices", name)
	}
	return err
}
