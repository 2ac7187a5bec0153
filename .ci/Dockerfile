# The environment of .github/workflows/suites.yaml: every program without which a test would be skipped.
# It is Debian, because the container images and the test VMs are built from the host's Debian mirrors.
FROM debian:trixie

# The package lists stay in the image, because the suites download further packages.
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
    ca-certificates curl git jq make openssl procps python3-venv xz-utils zstd \
    gcc libc6-dev libseccomp-dev pkg-config \
    conntrack containernetworking-plugins iproute2 ipset iptables kmod \
    buildah crun mmdebstrap netavark podman skopeo \
    busybox-static cpio e2fsprogs xfsprogs ovmf swtpm swtpm-tools \
    guestfish libguestfs-xfs linux-image-amd64 \
    libvirt-clients libvirt-daemon-system qemu-block-extra qemu-system-x86 qemu-utils \
    bindfs exfat-fuse exfatprogs fuse3 python3-fusepy \
    chromium openssh-client openssh-server postgresql rclone redis-server rsync systemd

COPY --from=mambaorg/micromamba:2.9.0 /bin/micromamba /usr/local/bin/micromamba
RUN micromamba create --yes --override-channels -c conda-forge -p /opt/programs nodejs=26 oauth2-proxy python=3.15 \
    && ln -s /opt/programs/bin/python3 /usr/local/bin/python3
ENV PATH=$PATH:/opt/programs/bin
RUN npm install --global renovate@44.121.2

# The runner's user owns the checkout. Some tests look for the pinned kubectl on PATH.
RUN git config --system safe.directory '*' && ln -s /checkout/.novacron/bin/kubectl /usr/local/bin/kubectl
WORKDIR /checkout
