# coordd in a container: docker build -f deploy/Dockerfile -t coordd .
# It needs no more of a builder than Docker 20.10 has. --build-arg COMMIT=... is what `coordd version` says of the sources.
FROM debian:bookworm-slim AS run
# Compose builds an image that is missing. That build must not get the name of a published image.
ARG COORDD_IMAGE
RUN [ -z "$COORDD_IMAGE" ] || { echo "COORDD_IMAGE is set, so nothing is built; run: docker pull $COORDD_IMAGE" >&2; exit 1; }
COPY deploy/setup.sh deploy/packages.txt /usr/share/coordd/
# --build-arg PACKAGES="run backup" adds age and rclone, for off-site backups.
ARG PACKAGES=run
RUN bash /usr/share/coordd/setup.sh $PACKAGES && apt-get clean && rm -rf /var/lib/apt/lists/* /var/cache/apt/*.bin /var/log/*

FROM debian:bookworm-slim AS build
COPY deploy/setup.sh deploy/packages.txt /usr/share/coordd/
RUN bash /usr/share/coordd/setup.sh build
COPY . /coordd
ARG COMMIT
# The symbol files of a release do not match this build, so the program keeps its function names.
RUN bash /coordd/deploy/download-source.sh /coordd/deploy/lmdb/SHA256SUMS /lmdb && \
    cmake -G Ninja -S /coordd -B /build -DCOORDD_STATIC=ON -DCOORDD_LMDB_FILES=/lmdb -DCOORDD_TESTS=OFF -DCOORDD_COMMIT="$COMMIT" && \
    ninja -C /build coordd notices && strip --strip-debug /build/coordd
RUN bash /coordd/deploy/release/sbom.sh /build/coordd "$(sed -n 's/^CMAKE_PROJECT_VERSION:STATIC=//p' /build/CMakeCache.txt)" \
        "$(dpkg --print-architecture)" >/build/coordd.cdx.json && \
    python3 /coordd/deploy/release/vex.py /build/coordd.cdx.json >/build/coordd.openvex.json

FROM run AS program
COPY --from=build /build/coordd /usr/bin/coordd
COPY --from=build /build/THIRD-PARTY-NOTICES.txt /build/coordd.cdx.json /build/coordd.openvex.json /usr/share/doc/coordd/

# For a CI service container, which cannot be given a command: docker build --target sandbox -t coordd-sandbox ...
FROM program AS sandbox
USER 7400:7400
ENV COORDD_LISTEN=:7400
EXPOSE 7400
HEALTHCHECK --interval=1s --timeout=5s --start-period=60s --retries=3 \
    CMD ["coordd", "health"]
ENTRYPOINT ["coordd"]
CMD ["sandbox"]

# The last stage is the default.
FROM program
# Volumes that are new take owner and mode from these.
RUN install -d -o 7400 -g 7400 -m 0700 /data /etc/coordd
USER 7400:7400
WORKDIR /data
# A new single node generates an admin token in its volume, and logs how to read it.
ENV COORDD_DATA_DIR=/data COORDD_LISTEN=:7400 COORD_GENERATE_ADMIN_TOKEN=1
VOLUME /data
EXPOSE 7400 7401
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s --retries=3 \
    CMD ["coordd", "health"]
ENTRYPOINT ["coordd"]
CMD ["serve"]
