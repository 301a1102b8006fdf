// SPDX-License-Identifier: Apache-2.0

// Package hostlist parses the value of a flag that specifies hosts. The value is a list with ranges and comments, an
// Ansible inventory in INI format, the output of "ansible-inventory --list", or the name of a file with such content.
package hostlist

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/edgebft/edgebft/internal/base/netaddr"
)

// maxHosts is the maximum number of hosts in a list, after its ranges have been expanded.
const maxHosts = 1 << 16

var errTooManyHosts = fmt.Errorf("the list has more than %d hosts; shorten its ranges", maxHosts)

// host is one entry of a list. Only an inventory sets variables.
type host struct {
	name string
	vars variables
	line line
}

// line is a non-empty input line with its comment removed. The line number is 0 if the input is a single-line flag
// value. In a JSON inventory, a line is a name or value, the number gives its order, and errors quote the owner.
type line struct {
	text   string
	number int
	owner  string // the host or group to which a JSON value belongs
}

func (l line) withText(text string) line {
	l.text = text
	return l
}

func (l line) wrapError(err error) error {
	if l.owner != "" {
		return fmt.Errorf("%q: %w", l.owner, err)
	}
	if l.number == 0 {
		return err
	}
	return fmt.Errorf("line %d: %w", l.number, err)
}

// Addresses returns the addresses of nodes, as host or host:port. It ignores the SSH variables of an inventory.
func Addresses(value string) ([]string, error) {
	return parse(value, "host", variables.checkAddress, func(h host) (string, error) {
		_, _, err := netaddr.ParseHost(h.name, 1) // the command chooses the default port
		return h.name, err
	})
}

// Destinations returns SSH destinations. A host with an SSH port becomes an ssh:// URL.
func Destinations(value string) ([]string, error) {
	return parse(value, "SSH destination", variables.checkLogin, func(h host) (string, error) {
		name, err := netaddr.ParseDestination(h.name)
		at := strings.LastIndex(name, "@") + 1
		user, name := name[:at], name[at:]
		if user == "" && h.vars["user"].text != "" {
			user = h.vars["user"].text + "@"
		}
		// Reject shell metacharacters in the user and host names. ssh passes both names to the shell of a ProxyCommand,
		// and error messages print them in suggested commands.
		if h.line.number > 0 && strings.ContainsAny(user+name, "`$;|&<>()'\"") {
			return "", errors.New("its user or host has a shell character; define an alias in ~/.ssh/config")
		}
		if port := h.vars["port"].text; port != "" {
			return "ssh://" + user + net.JoinHostPort(name, port), err
		}
		return user + name, err
	})
}

func parse(value, noun string, check func(variables) error, format func(host) (string, error)) ([]string, error) {
	hosts, err := hostsOf(value)
	if err != nil {
		return nil, err
	}
	if len(hosts) == 0 {
		return nil, errors.New("the host list is empty; name at least one host, or omit the flag")
	}
	list := make([]string, len(hosts))
	for i, h := range hosts {
		if err := check(h.vars); err != nil {
			return nil, err
		}
		h.name = cmp.Or(h.vars["host"].text, h.name)
		if list[i], err = format(h); err != nil {
			if m := groupSuffixPattern.FindStringSubmatch(value); m != nil && h.name == value && fileExists(m[1]) {
				err = fmt.Errorf("to read the inventory, write ./%s", value)
			}
			return nil, h.line.wrapError(fmt.Errorf("%q is not a valid %s: %w", h.name, noun, err))
		}
	}
	return list, nil
}

var (
	jsonObjectPattern = regexp.MustCompile(`^\s*\{\s*"`)
	yamlOrJSONPattern = regexp.MustCompile(`^(---|- |\{|\[$|\["|[\w-]+:(\s|$))`)
	csvHeaderPattern  = regexp.MustCompile(`(?i)^"?((host[ _]?)?names?|hosts?|(ip[ _]?)?address(es)?|ip|machines?|nodes?)"?[,;]?$`)

	errUnsupportedFormat = errors.New("YAML and other JSON files are not supported; write one host per line, " +
		"or convert an inventory: ansible-inventory -i FILE --list > hosts.json")
)

func hostsOf(value string) (_ []host, err error) {
	path, group, isFile := parseFileReference(value)
	if isFile {
		if value, err = readFile(path); err != nil {
			return nil, err
		}
	}
	if jsonObjectPattern.MatchString(value) {
		return jsonInventoryHosts(value, group)
	}
	lines := splitLines(value, isFile)
	onePerLine := isFile && len(lines) > 1
	if onePerLine && strings.EqualFold(filepath.Ext(path), ".csv") && csvHeaderPattern.MatchString(lines[0].text) {
		lines = lines[1:]
	}
	switch {
	case len(lines) > 0 && lines[0].number > 0 && yamlOrJSONPattern.MatchString(lines[0].text):
		return nil, lines[0].wrapError(errUnsupportedFormat)
	case group != "" || slices.ContainsFunc(lines, isInventoryLine):
		return inventoryHosts(lines, group)
	}
	return parsePlainList(lines, onePerLine)
}

func splitLines(text string, numbered bool) (lines []line) {
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n", "\ufeff", "", "\u200b", "", "\x1a", "").Replace(text)
	numbered = numbered || strings.Contains(text, "\n")
	for i, text := range strings.Split(text, "\n") {
		switch text = strings.TrimSpace(removeComment(text)); {
		case text == "":
		case !numbered:
			lines = append(lines, line{text: text})
		case text[0] != ';':
			lines = append(lines, line{text: text, number: i + 1})
		}
	}
	return lines
}

// parsePlainList parses a plain list of hosts. If onePerLine is set, a line may name only one host, so that the columns
// of a table such as /etc/hosts are not mistaken for hosts.
func parsePlainList(lines []line, onePerLine bool) (hosts []host, err error) {
	for i, l := range lines {
		if i > 0 && !strings.HasSuffix(lines[i-1].text, ",") { // a separator may follow the line break
			l.text = strings.TrimPrefix(l.text, ",")
		}
		entries, err := splitEntries(l.text)
		if err != nil {
			return nil, l.wrapError(err)
		}
		if onePerLine && len(entries) > 1 {
			return nil, l.wrapError(fmt.Errorf("%q follows %q; write one host per line, and begin a comment with #",
				entries[1], entries[0]))
		}
		for _, entry := range entries {
			names, err := expandRanges(entry, maxHosts-len(hosts))
			if err != nil {
				return nil, l.wrapError(err)
			}
			for _, name := range names {
				hosts = append(hosts, host{name: name, line: l})
			}
		}
	}
	return hosts, nil
}

var entryOrSeparatorPattern = regexp.MustCompile(`(\[[^\[\]]*\]|[^,;\s\pZ])+|[,;]`)

// splitEntries splits text at commas, semicolons and white space outside brackets, and removes quotes. A trailing
// separator is allowed. Any other empty entry is an error, because it usually comes from an unset shell variable.
func splitEntries(text string) (entries []string, err error) {
	afterEntry := false
	for _, token := range entryOrSeparatorPattern.FindAllString(strings.ReplaceAll(text, `"`, ""), -1) {
		isEntry := token != "," && token != ";"
		if isEntry {
			entries = append(entries, strings.Trim(token, "'"))
		} else if !afterEntry {
			return nil, fmt.Errorf("entry %d is empty; add the host or remove the separator", len(entries)+1)
		}
		afterEntry = isEntry
	}
	return entries, nil
}
