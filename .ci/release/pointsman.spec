# The RPM. `packages` defines the macros, and replaces each line @NAME@ with the script debian/NAME.

# The files are finished: nothing may strip or rewrite them.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
# gzip, because every rpm reads it.
%global _binary_payload w6.gzdio
%global _binary_filedigest_algorithm 8

Name: pointsman
Version: %{ordered}
Release: 1
Summary: Failover between datacentres
License: Apache-2.0
# The bundled libraries are not for other packages.
AutoReqProv: no
Requires: libc.so.6(GLIBC_2.28)(64bit), libstdc++.so.6()(64bit) %{?atomic:libatomic.so.1()(64bit)}
Requires: /usr/sbin/useradd, coreutils, findutils, grep
Recommends: ca-certificates
Suggests: nftables, iproute, iputils, libndp

%description
Witnesses agree by Raft on which site is primary, and move DNS names,
addresses, routes and balancers step by step.

This package has the command, its own Node.js %{node}, and systemd units
for witnesses and agents. An agent also needs the suggested packages.

%install
mkdir -p "%{buildroot}"
cp -al "%{stage}/." "%{buildroot}"

%files
%defattr(-,root,root,-)
%dir /etc/pointsman
/usr/bin/*
/usr/lib/pointsman
/usr/lib/systemd/system/*
/usr/share/doc/pointsman
/usr/share/bash-completion/completions/*
/usr/share/fish/vendor_completions.d/*
/usr/share/zsh/site-functions/*

%pre
[ "$1" -gt 1 ] || exit 0
set -- upgrade
@preinst@

%post
# Only this script is told reliably whether it is part of an upgrade.
if [ "$1" -gt 1 ] && [ -d /run/systemd/system ]; then touch /run/pointsman.upgraded; fi

%posttrans
# Until now the old release's files lay among the new ones, and a restarted process could have loaded them.
set -- configure "$([ ! -e /run/pointsman.upgraded ] || echo upgraded)"
rm -f /run/pointsman.upgraded
@postinst@

%preun
[ "$1" = 0 ] || exit 0
set -- remove
@prerm@

%postun
[ "$1" = 0 ] || exit 0
postrm() (
@postrm@
)
set -e
postrm remove
# rpm has no purge, and an ordinary removal must keep the data.
if [ "${POINTSMAN_PURGE:-}" = yes ]; then postrm purge; fi
