// SPDX-License-Identifier: Apache-2.0

//go:build !unix

package frontend

func permitsWrites(string) bool { return true }
