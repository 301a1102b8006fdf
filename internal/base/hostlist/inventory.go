// SPDX-License-Identifier: Apache-2.0

package hostlist

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
)

// maxGroups is the maximum number of groups in an inventory. It bounds the work of resolving nested groups.
const maxGroups = 256

var (
	sectionHeaderPattern = regexp.MustCompile(`^\[\s*([^:\]\s]+)(?::(\w+))?\s*\]\s*(;.*)?$`)
	hostWithPortPattern  = regexp.MustCompile(`^((?:\[[^\]]*\]|[^:])+):(\d+)$`)
)

// isInventoryLine reports whether a line cannot be part of a plain list, in which [192.0.2.1] is an address.
func isInventoryLine(l line) bool {
	isAddress := net.ParseIP(strings.Trim(l.text, "[]")) != nil
	return l.number > 0 && sectionHeaderPattern.MatchString(l.text) && !isAddress || strings.Contains(l.text, "=")
}

// inventory is an Ansible inventory.
type inventory struct {
	groups     map[string]*group
	hostVars   map[string]variables
	entryCount int
}

type group struct {
	hosts    []host
	children []line
	vars     variables
}

// newInventory returns an inventory with Ansible's two implicit groups.
func newInventory() *inventory {
	groups := map[string]*group{"all": {vars: variables{}}, "ungrouped": {vars: variables{}}}
	return &inventory{groups: groups, hostVars: map[string]variables{}}
}

// inventoryHosts returns the selected hosts of an inventory in INI format.
func inventoryHosts(lines []line, selected string) ([]host, error) {
	v := newInventory()
	if err := v.read(lines); err != nil {
		return nil, err
	}
	return v.selectHosts(selected)
}

// selectHosts returns each host of a group once, in the order of the file. The default group is "all".
func (v *inventory) selectHosts(selected string) ([]host, error) {
	v.collectUngrouped()
	order, err := v.groupsByPrecedence()
	if err != nil {
		return nil, err
	}
	if selected = cmp.Or(selected, "all"); v.groups[selected] == nil {
		return nil, fmt.Errorf("the inventory has no group %q; it has: %s", selected, strings.Join(order, ", "))
	}
	for _, name := range slices.Backward(order) {
		if vars := v.groups[name].vars; len(vars) > 0 {
			for _, h := range v.members(name) {
				v.hostVars[h.name].inherit(vars)
			}
		}
	}
	hosts := v.members(selected)
	for i, h := range hosts {
		hosts[i].vars = v.hostVars[h.name]
	}
	return hosts, nil
}

// collectUngrouped makes "ungrouped" the group of the hosts that are in no explicit group.
func (v *inventory) collectUngrouped() {
	grouped := map[string]bool{}
	for name, g := range v.groups {
		for _, h := range g.hosts {
			grouped[h.name] = grouped[h.name] || name != "all" && name != "ungrouped"
		}
	}
	all, ungrouped := v.groups["all"], v.groups["ungrouped"]
	all.hosts = append(all.hosts, ungrouped.hosts...)
	ungrouped.hosts = slices.DeleteFunc(slices.Clone(all.hosts), func(h host) bool { return grouped[h.name] })
}

func (v *inventory) read(lines []line) (err error) {
	g, kind := v.groups["all"], ""
	for _, l := range lines {
		switch m := sectionHeaderPattern.FindStringSubmatch(l.text); {
		case m != nil:
			kind = m[2]
			g, err = v.groupForSection(m[1], kind)
		case kind == "vars":
			err = g.vars.set(l.text, l)
		case kind == "children":
			g.children = append(g.children, l)
		default:
			err = v.addHosts(g, l)
		}
		if err != nil {
			return l.wrapError(err)
		}
	}
	return nil
}

func (v *inventory) groupForSection(name, kind string) (*group, error) {
	if !slices.Contains([]string{"", "hosts", "vars", "children"}, kind) {
		return nil, fmt.Errorf("%q is not a valid section type; write vars or children", kind)
	}
	if v.groups[name] == nil {
		v.groups[name] = &group{vars: variables{}}
	}
	if len(v.groups) > maxGroups+1 { // "ungrouped" does not count
		return nil, fmt.Errorf("the inventory has more than %d groups; copy the hosts to a file of their own", maxGroups)
	}
	return v.groups[name], nil
}

func (v *inventory) addHosts(g *group, l line) error {
	words, err := splitWords(l.text)
	if err != nil {
		return err
	}
	vars := variables{}
	if strings.Contains(words[0], "=") {
		return errors.New("a variable without a host belongs in a section such as [all:vars]")
	}
	if m := hostWithPortPattern.FindStringSubmatch(words[0]); m != nil {
		words[0], vars["port"] = m[1], l.withText(m[2])
	}
	for _, word := range words[1:] {
		if err := vars.set(word, l); err != nil {
			return err
		}
	}
	names, err := expandRanges(words[0], maxHosts-v.entryCount)
	v.entryCount += len(names)
	for _, name := range names {
		own := maps.Clone(vars)
		own.inherit(v.hostVars[name])
		g.hosts, v.hostVars[name] = append(g.hosts, host{name: name, line: l}), own
	}
	return err
}

// groupsByPrecedence returns the groups in the order in which Ansible applies their variables: by depth, then by name.
func (v *inventory) groupsByPrecedence() ([]string, error) {
	names, depth := slices.Sorted(maps.Keys(v.groups)), map[string]int{"all": -1}
	for changed := true; changed; {
		changed = false
		for _, parent := range names {
			for _, child := range v.groups[parent].children {
				switch {
				case v.groups[child.text] == nil:
					return nil, child.wrapError(fmt.Errorf("the group %q is not defined; add its section", child.text))
				case depth[parent] > len(names) || child.text == "all":
					return nil, child.wrapError(fmt.Errorf("the groups above %q form a cycle; remove it", child.text))
				case depth[child.text] <= depth[parent]:
					depth[child.text], changed = depth[parent]+1, true
				}
			}
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return depth[a] - depth[b] })
	return names, nil
}

// members returns the hosts of a group and its descendants.
func (v *inventory) members(name string) (hosts []host) {
	names := []string{name}
	if name == "all" {
		names = slices.Collect(maps.Keys(v.groups))
	}
	for i := 0; i < len(names); i++ {
		g := v.groups[names[i]]
		hosts = append(hosts, g.hosts...)
		for _, child := range g.children {
			if !slices.Contains(names, child.text) {
				names = append(names, child.text)
			}
		}
	}
	slices.SortStableFunc(hosts, func(a, b host) int { return a.line.number - b.line.number })
	count := map[string]int{}
	return slices.DeleteFunc(hosts, func(h host) bool {
		count[h.name]++
		return count[h.name] > 1
	})
}
