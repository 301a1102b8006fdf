# SPDX-License-Identifier: Apache-2.0
# Prints this machine's model, temperatures and throttling state, in lines of a key and a value. Changes nothing.
# Argument: a root directory other than /, for tests.
exec 2>/dev/null
values() {
	key=$1
	shift
	for file; do read -r value <"$file" && echo "$key $value"; done
}
echo "model $(tr -d '\0' <"$1/proc/device-tree/model" || sed -n 's/^model name[^:]*: *//p' "$1/proc/cpuinfo" | sed -n 1p)"
values temperature "$1"/sys/class/thermal/thermal_zone*/temp
values events "$1"/sys/devices/system/cpu/cpu*/thermal_throttle/*_throttle_count
for device in "$1"/sys/class/thermal/cooling_device*; do
	read -r kind <"$device/type" && case $kind in *cpufreq*) values cooling "$device/cur_state" ;; esac
done
values firmware "$1"/sys/devices/platform/soc*/*firmware/get_throttled ||
	vcgencmd get_throttled | sed -n 's/^throttled=0x/firmware /p'
exit 0
