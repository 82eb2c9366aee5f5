<!-- The transport for JGroups' tcp.xml: one port on loopback, and no diagnostics, which would use multicast. -->
<config xmlns="urn:org:jgroups">
    <TCP bind_addr="127.0.0.1" bind_port="${jgroups.bind_port}" port_range="0" diag.enabled="false" />
</config>
