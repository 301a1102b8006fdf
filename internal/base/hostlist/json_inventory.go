// SPDX-License-Identifier: Apache-2.0

package hostlist

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// jsonGroup is an entry in the output of "ansible-inventory --list". Only the entry "_meta" has HostVars, and only the
// option --export prints Vars.
type jsonGroup struct {
	Hosts, Children []string
	Vars            jsonVariables
	HostVars        map[string]jsonVariables
}

type jsonVariables map[string]json.RawMessage

// jsonInventoryHosts returns the selected hosts from the output of "ansible-inventory --list". The order of the hosts
// follows the lists of children, beginning with the group "all".
func jsonInventoryHosts(text, selected string) ([]host, error) {
	var groups map[string]*jsonGroup
	if err := json.Unmarshal([]byte(text), &groups); err != nil {
		return nil, fmt.Errorf("%w (%w)", errUnsupportedFormat, err)
	}
	if groups["all"] == nil || groups["_meta"] == nil {
		return nil, errUnsupportedFormat
	}
	v := newInventory()
	if err := v.addJSONGroup("all", groups, map[string]bool{}); err != nil {
		return nil, err
	}
	return v.selectHosts(selected)
}

// addJSONGroup adds a group and its descendants.
func (v *inventory) addJSONGroup(name string, groups map[string]*jsonGroup, added map[string]bool) error {
	g, err := v.groupForSection(name, "")
	source := groups[name]
	if err != nil || source == nil || added[name] { // the output omits empty groups
		return err
	}
	added[name] = true
	g.vars = source.Vars.convert(name)
	for _, hostName := range source.Hosts {
		v.entryCount++
		if v.entryCount > maxHosts {
			return errTooManyHosts
		}
		g.hosts = append(g.hosts, host{name: hostName, line: line{number: v.entryCount, owner: hostName}})
		if v.hostVars[hostName] == nil {
			v.hostVars[hostName] = groups["_meta"].HostVars[hostName].convert(hostName)
		}
	}
	for _, child := range source.Children {
		g.children = append(g.children, line{text: child, owner: name})
		if err := v.addJSONGroup(child, groups, added); err != nil {
			return err
		}
	}
	return nil
}

// convert returns the connection variables of the host or group that is named owner.
func (j jsonVariables) convert(owner string) variables {
	vars := variables{}
	for _, key := range slices.Sorted(maps.Keys(j)) {
		value := string(j[key])
		if value == "null" {
			continue
		}
		_ = json.Unmarshal(j[key], &value)              // a value other than a string keeps its JSON text
		_ = vars.set(key+"="+value, line{owner: owner}) // fails only without an equals sign
	}
	return vars
}
