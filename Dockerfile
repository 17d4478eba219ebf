# One image serves as member, operator, hub and command line. The final stage has only the bundles and the packages
# with native code.
FROM node:26-bookworm-slim AS build
WORKDIR /concord
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY tsconfig.json LICENSE ./
COPY tools/build ./tools/build
COPY common ./common
COPY node ./node
COPY operator ./operator
COPY hub ./hub
RUN npm run build:bundles && \
    node tools/build/shipped.ts /shipped && \
    npm prune --omit=dev --ignore-scripts --no-audit --no-fund

FROM node:26-bookworm-slim
# Without MALLOC_ARENA_MAX, glibc would keep freed memory in eight arenas for each core.
ENV NODE_ENV=production \
    NODE_COMPILE_CACHE=/concord/compiled \
    MALLOC_ARENA_MAX=2
WORKDIR /concord
COPY --from=build /concord/node_modules ./node_modules
COPY --from=build /shipped ./
# A checkout may have Windows line ends, with which Linux cannot start the launcher, or files that only its owner reads.
RUN sed -i 's/\r$//' node/cli/concord.js && \
    chmod -R a+rX,go-w package.json LICENSE node hub && chmod a+x node/cli/concord.js && \
    ln -s /concord/node/cli/concord.js /usr/local/bin/concord && \
    install -d -o 1000 -g 1000 -m 0700 /var/lib/concord
# Pods start with an empty disk, so the image includes the compile cache. It belongs to root, whom every user trusts.
# Node.js ends the name of its own subfolder with the user id.
RUN timeout --foreground --kill-after=60 300 concord node --data-dir=/tmp/first & \
    until concord put ready yes; do \
      kill -0 $! || { echo "The first member exited or was not ready in 5 minutes. See its log." >&2; exit 1; }; \
      sleep 0.1; \
    done && \
    concord operator --help && \
    concord hub --help && \
    kill $! && wait $! && rm -r /tmp/first && \
    chmod -R u=rwX,go=rX /concord/compiled && \
    for each in /concord/compiled/v*-0; do cp -al "$each" "${each%-0}-1000"; done
USER 1000:1000
ARG VERSION=dev
LABEL org.opencontainers.image.title="Concord" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.source="https://github.com/concord-kv/concord" \
      org.opencontainers.image.licenses="Apache-2.0"
EXPOSE 2379 2380 8480 9568
VOLUME /var/lib/concord
ENTRYPOINT ["concord"]
CMD ["node", "--data-dir=/var/lib/concord"]
