// SPDX-License-Identifier: Apache-2.0

package netaddr

import "net/url"

// URL returns the URL of a host:port address. It escapes the percent sign before an IPv6 zone.
func URL(scheme, address string) string { return (&url.URL{Scheme: scheme, Host: address}).String() }
