// SPDX-License-Identifier: Apache-2.0

package hostlist

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

const labInventory = `; the lab
[boards]
pi[01:02] rack="top shelf"
pi3 ansible_host=192.0.2.3 ansible_user=admin # new
[cloud]
vm:2222 ansible_host=2001:db8::1
pi01
[site:children]
boards
[site:vars]
ansible_user = site
[boards:vars]
ansible_user='pi'
[all:vars]
ansible_user=ubuntu
ansible_python_interpreter=/usr/bin/python3
`

func save(t *testing.T, name, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
}

func TestDestinationsExpandListsAndFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("a\r\nb\r\n")
	require.NoError(t, err)
	save(t, "wide.txt", wide)
	save(t, "hosts", "\ufeff# K\xfcche\ra\r\n\r\nb # spare\n")
	save(t, "lab.ini", labInventory+"[controller]\nlocalhost ansible_connection=local")
	for value, want := range map[string]string{
		"pi[9-10,3],x[08:12:2].local": "pi9 pi10 pi3 x08.local x10.local x12.local",
		"u@r[a:b][1-2] 192.0.2.[1-2]": "u@ra1 u@ra2 u@rb1 u@rb2 192.0.2.1 192.0.2.2",
		"[::1] ssh://u@[::1]:22":      "::1 ssh://u@[::1]:22",
		"# rack 1, top\na b\n,c #d":   "a b c",
		"hosts":                       "hosts",
		"jump/alias":                  "jump/alias",
		"@hosts":                      "a b",
		"./hosts":                     "a b",
		"wide.txt":                    "a b",
		"lab.ini:site":                "pi@pi01 pi@pi02 admin@192.0.2.3",
		labInventory:                  "pi@pi01 pi@pi02 admin@192.0.2.3 ssh://ubuntu@[2001:db8::1]:2222",
	} {
		got, err := Destinations(value)
		require.NoError(t, err, value)
		require.Equal(t, strings.Fields(want), got)
	}
	got, err := Addresses("@lab.ini:cloud")
	require.NoError(t, err)
	require.Equal(t, []string{"2001:db8::1", "pi01"}, got)
	_, err = Addresses("@lab.ini:clod")
	require.ErrorContains(t, err, `no group "clod"`)
	_, err = Addresses("./missing")
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestErrorsNameLineAndCause(t *testing.T) {
	t.Chdir(t.TempDir())
	for text, cause := range map[string]string{
		"# none":                          "is empty",
		"[boards]":                        "is empty",
		"a\npi[4-1]":                      "line 2: [4-1] is not a valid ascending range",
		"pi[1-4":                          "not a valid range",
		"pi{1..4}":                        "not a valid range",
		"pi[0-999999999]":                 "more than 65536",
		"pi[1-999][1-999]":                "more than 65536",
		"192.0.2.1 a\n192.0.2.2 b":        "line 1: \"a\" follows",
		"all:\n  hosts:":                  "line 1: YAML",
		"a\x00\n\x00b":                    "save it as UTF-8",
		"a\nb ansible_password=secret":    "line 2: ansible_password is not supported",
		"a ansible_connection=local":      "local is not supported",
		"a ansible_host={{ ip }}":         "without a template",
		"a ansible_user=-v":               "not a valid ansible_user",
		"a ansible_port=70000":            "1 to 65535",
		"[g]\na b":                        "line 2: \"b\" is not a valid variable",
		"[g]\nansible_user=pi":            "line 2: a variable without a host",
		"a x=\"#1 ansible_host=b":         "line 1: a quotation mark is not closed",
		`{"all": {"hosts": {"a": null}}}`: "ansible-inventory -i FILE --list",
		`{"hosts": null}`:                 "ansible-inventory -i FILE --list",
		`{"_meta": {}, "all": {"children": ["g"]}, "g": {"children": ["g"]}}`:                     "cycle",
		`{"_meta": {}, "all": {"hosts": ["$(id)"]}}`:                                              "shell character",
		`{"_meta": {"hostvars": {"a": {"ansible_password": "secret"}}}, "all": {"hosts": ["a"]}}`: `"a": ansible_password is not`,
		"[g:var]":                          "section type",
		"[g:children]\nh":                  "line 2: the group \"h\" is not defined",
		"[g:children]\nh\n[h:children]\ng": "cycle",
	} {
		save(t, "hosts", text)
		_, err := Destinations("@hosts")
		require.ErrorContains(t, err, cause, text)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestFilesCannotPassShellCharactersToSSH(t *testing.T) {
	for _, text := range []string{"pi1 ansible_user=$(id)\n", "pi1 ansible_host=a;b\n", "`id`@pi1\n"} {
		_, err := Destinations(text)
		require.ErrorContains(t, err, "shell character", text)
	}
}

func TestInventoryGroupWithoutPathNamesTheRemedy(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("inventory", []byte("[boards]\npi1\n"), 0o600))
	_, err := Destinations("inventory:boards")
	require.ErrorContains(t, err, "write ./inventory:boards")
}

// The file testdata/site.json is the output of "ansible-inventory -i site.ini --list" in Ansible 2.14.
func TestInventoriesAreReadAsAnsibleReadsThem(t *testing.T) {
	for group, want := range map[string]string{
		":8gb":       "pi@192.0.2.1 pi@192.0.2.2 pi@192.0.2.3",
		":küche":     "ssh://root@192.0.2.4:2222 root@k0 root@k1",
		":rack.1":    "pi@192.0.2.1 pi@192.0.2.2 pi@192.0.2.3",
		":ungrouped": "solo@alone",
	} {
		for _, file := range []string{"testdata/site.ini", "testdata/site.json"} {
			got, err := Destinations(file + group)
			require.NoError(t, err, file+group)
			require.Equal(t, strings.Fields(want), got, file+group)
		}
	}
	for file, want := range map[string]string{
		"testdata/site.ini":  "alone 192.0.2.1 192.0.2.2 192.0.2.3 192.0.2.4 k0 k1",
		"testdata/site.json": "alone 192.0.2.4 k0 k1 192.0.2.1 192.0.2.2 192.0.2.3", // in the order of all's children
	} {
		got, err := Addresses(file)
		require.NoError(t, err, file)
		require.Equal(t, strings.Fields(want), got, file)
	}
}

func TestAddressesIgnoreSSHVariables(t *testing.T) {
	got, err := Addresses("a ansible_user={{ user }} ansible_port=ssh\nb ansible_connection=local ansible_host=192.0.2.2\n" +
		"[all:vars]\nansible_ssh_private_key_file=~/.ssh/boards\nowner=Bob's # not a host line")
	require.NoError(t, err)
	require.Equal(t, []string{"a", "192.0.2.2"}, got)
	_, err = Addresses("a\nlocalhost ansible_connection=local")
	require.ErrorContains(t, err, "local is not supported")
	_, err = Addresses("a ansible_host={{ ip }}")
	require.ErrorContains(t, err, "without a template")
}

func TestPlainFilesSkipOnlyACSVHeader(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct{ file, text, want string }{
		{"hosts.csv", "Hostname\npi1\npi2", "pi1 pi2"},
		{"hosts.csv", "pi1\npi2", "pi1 pi2"},
		{"hosts.txt", "node\npi2", "node pi2"},
		{"hosts.txt", "[192.0.2.1]\n[2001:db8::1]\npi3", "[192.0.2.1] [2001:db8::1] pi3"},
	} {
		save(t, c.file, c.text)
		got, err := Addresses(c.file)
		require.NoError(t, err, c.text)
		require.Equal(t, strings.Fields(c.want), got)
	}
}
