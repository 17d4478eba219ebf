# A configuration file of 0.7.0 for a replica that finds its cluster with `join`. It stays as it is.
size: 1
previous-size: 0
replace-after: 20000
leave-on-shutdown: false
placement-host: host-1
placement-zone: zone-a
