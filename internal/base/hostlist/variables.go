// SPDX-License-Identifier: Apache-2.0

package hostlist

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// variables holds the connection variables of a host or group: the values of "host", "user", "port" and "connection".
// The key "unsupported" holds the name of any other connection variable. An unsupported variable or an invalid value is
// an error only if it applies to a selected host, and the caller needs that variable.
type variables map[string]line

var (
	supportedVariablePattern = regexp.MustCompile(`^ansible_(?:ssh_)?(host|user|port|connection)$`)
	// nonConnectionVariablePattern matches the variables of Ansible that do not affect the connection.
	nonConnectionVariablePattern = regexp.MustCompile(`^ansible_(become|sudo|shell_|remote_tmp|.*(interpreter|pipelining)$)`)
	literalPattern               = regexp.MustCompile(`^[^-\s{}][^\s{}]*$`)
	sshConnectionPattern         = regexp.MustCompile(`^(ansible\.builtin\.)?(ssh|smart|paramiko(_ssh)?)$`)
)

func (v variables) set(assignment string, at line) error {
	key, value, ok := strings.Cut(assignment, "=")
	key = strings.TrimSpace(key)
	switch m := supportedVariablePattern.FindStringSubmatch(key); {
	case !ok:
		return fmt.Errorf("%q is not a valid variable; write KEY=VALUE, and one host per line", key)
	case m != nil:
		v[m[1]] = at.withText(strings.Trim(strings.TrimSpace(value), `"'`))
	case strings.HasPrefix(key, "ansible_") && !nonConnectionVariablePattern.MatchString(key):
		v["unsupported"] = at.withText(key)
	}
	return nil
}

func (v variables) inherit(from variables) {
	for key, value := range from {
		v[key] = cmp.Or(v[key], value)
	}
}

// checkAddress checks the variables that determine a host's address. The name of a host that Ansible reaches by other
// means than SSH, such as the controller itself, is not an address.
func (v variables) checkAddress() error {
	if _, ok := v["host"]; ok {
		return v.checkLiteral("host")
	}
	return v.checkConnection()
}

// checkLogin checks the variables that affect an SSH login.
func (v variables) checkLogin() error {
	if l, ok := v["unsupported"]; ok {
		return l.wrapError(fmt.Errorf("%s is not supported, only ansible_host, ansible_user and ansible_port; "+
			"move keys and other SSH options to ~/.ssh/config", l.text))
	}
	return cmp.Or(v.checkConnection(), v.checkLiteral("host"), v.checkLiteral("user"), v.checkPort())
}

func (v variables) checkConnection() error {
	if l, ok := v["connection"]; ok && !sshConnectionPattern.MatchString(l.text) {
		return l.wrapError(fmt.Errorf("ansible_connection=%s is not supported; select SSH hosts with @FILE:GROUP",
			l.text))
	}
	return nil
}

func (v variables) checkLiteral(key string) error {
	if l, ok := v[key]; ok && !literalPattern.MatchString(l.text) {
		return l.wrapError(fmt.Errorf("%q is not a valid ansible_%s; write one word without a template", l.text, key))
	}
	return nil
}

func (v variables) checkPort() error {
	if l, ok := v["port"]; ok {
		if n, err := strconv.ParseUint(l.text, 10, 16); err != nil || n == 0 {
			return l.wrapError(fmt.Errorf("the SSH port %q is not a number from 1 to 65535", l.text))
		}
	}
	return nil
}
