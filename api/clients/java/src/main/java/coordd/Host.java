package coordd;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.UnixDomainSocketAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** One configured endpoint. Each address of its name is a node. A name keeps its last addresses while lookups fail. */
final class Host {
    // java.net.URI rejects the underscores that the names of containers often have.
    private static final Pattern URL =
            Pattern.compile("(?:(https?)://)?(([\\w.-]+|\\[[\\w:.%]+])(?::(\\d{1,5}))?)(/[!-~&&[^?#]]*?)??/*");
    private static final Pattern ADDRESS = Pattern.compile("[\\d.]+|.*:.*");
    private static final Pattern LOOPBACK = Pattern.compile("(?i)localhost|::1|127(\\.(25[0-5]|2[0-4]\\d|1?\\d?\\d)){3}");
    /** An attempt without a response is slow after this time. */
    private static final long SLOW = 500 * Clock.MILLISECOND;
    /** By default, the JVM caches the addresses of a name for 30 s, during which they must not replace newer ones. */
    private static final long MOVE_PERIOD = 60 * Clock.SECOND;
    /** There is at most one lookup each second, so a spelling has left the JVM's cache before it is used again. */
    private static final int SPELLINGS = 63;

    final String address;
    final String authority;
    final String name;
    final String prefix;
    final int port;
    final boolean secure;
    final UnixDomainSocketAddress socket;
    final Transport transport;
    /** Until a lookup has succeeded, there is one node without an address. */
    volatile List<Node> nodes;

    private final boolean named;
    private Signal lookedUp;
    private long nextLookup;
    /** Until this time, lookups bypass the JVM's cache. */
    private long mayMoveUntil;
    private int spelling;

    Host(String address, Transport transport) {
        boolean unix = address.startsWith("unix:") && address.length() > 5;
        if (!unix && address.contains("@")) {
            throw new IllegalArgumentException("an endpoint must not contain credentials; use token or tokenFile");
        }
        Matcher url = URL.matcher(unix ? "localhost" : address);
        if (!url.matches() || url.group(4) != null && Integer.parseInt(url.group(4)) > 65535) {
            throw new IllegalArgumentException(
                    '"' + address + "\" is not an endpoint; use http://HOST:PORT, https://HOST:PORT or unix:/PATH");
        }
        this.address = address;
        this.transport = transport;
        secure = "https".equals(url.group(1));
        authority = url.group(2);
        name = url.group(3).replace("[", "").replace("]", "");
        port = Integer.parseInt(Objects.requireNonNullElse(url.group(4), secure ? "443" : "80"));
        prefix = Objects.requireNonNullElse(url.group(5), "");
        socket = unix ? UnixDomainSocketAddress.of(address.substring(5)) : null;
        named = !unix && !ADDRESS.matcher(name).matches();
        nextLookup = unix ? Clock.NEVER : 0;
        nodes = List.of(new Node(this, null));
        if (secure) {
            transport.credentials.tls();
        }
    }

    /** Whether requests cross a network in plain text. */
    boolean isUnencrypted() {
        return !secure && !LOOPBACK.matcher(name).matches();
    }

    /** Records a slow or failed attempt, whose cause may be that the name has a new address. */
    synchronized void suspectMove() {
        if (named && nodes.get(0).ip != null) {
            mayMoveUntil = Clock.now() + MOVE_PERIOD;
        }
        refresh();
    }

    /** Looks the name up for as long as an attempt is slow. Returns the means to stop that before the attempt has ended. */
    Runnable lookUpWhileSlow(Signal ended) {
        if (!named) {
            return () -> {};
        }
        Signal answered = Signal.childOf(ended);
        lookUpAfterDelay(answered);
        return answered::fire;
    }

    private void lookUpAfterDelay(Signal answered) {
        answered.listen(transport.threads.after(SLOW, () -> {
            lookUpAfterDelay(answered);
            suspectMove();
        }));
    }

    /** Starts a lookup unless there is a recent one, and returns the signal of its end. */
    private synchronized Signal refresh() {
        if (Clock.now() >= nextLookup) {
            boolean uncached = Clock.now() < mayMoveUntil;
            transport.threads.execute(() -> update(uncached ? lookUpUncached() : lookUp(name)));
            lookedUp = new Signal();
            nextLookup = Clock.NEVER;
        }
        return lookedUp;
    }

    /**
     * Only a setting for the whole JVM disables its cache. That cache distinguishes upper and lower case and DNS does not, so
     * a different spelling reaches the resolver. The usual addresses stay, because some systems match the hosts file exactly.
     */
    private List<InetAddress> lookUpUncached() {
        spelling = spelling % SPELLINGS + 1;
        char[] letters = name.toCharArray();
        for (int at = 0, bits = spelling; at < letters.length; at++) {
            if (Character.isLetter(letters[at])) {
                letters[at] ^= (char) ((bits & 1) * ('a' - 'A'));
                bits >>= 1;
            }
        }
        List<InetAddress> found = new ArrayList<>(lookUp(new String(letters)));
        found.addAll(lookUp(name));
        return found;
    }

    private List<InetAddress> lookUp(String spelled) {
        try {
            InetAddress[] found = InetAddress.getAllByName(spelled);
            List<InetAddress> ordered = transport.inOrderOfUse(List.of(found));
            ordered.sort(Comparator.comparing(ip -> ip.getClass() != found[0].getClass())); // The preferred family stays first.
            return ordered;
        } catch (UnknownHostException e) {
            return List.of();
        }
    }

    /** Known addresses keep their order, so that a failover visits all of them. */
    private synchronized void update(List<InetAddress> found) {
        if (!found.isEmpty()) {
            Set<InetAddress> added = new LinkedHashSet<>(found);
            List<Node> kept = new ArrayList<>();
            for (Node node : nodes) {
                node.ip = Objects.requireNonNullElse(node.ip, found.get(0));
                if (added.remove(node.ip)) {
                    kept.add(node);
                } else {
                    node.closeIdle();
                }
            }
            added.forEach(ip -> kept.add(new Node(this, ip)));
            nodes = kept;
            transport.router.updateNodes();
        }
        nextLookup = Clock.now() + Clock.SECOND;
        lookedUp.fire();
    }

    /** Waits for a lookup only if the node has no address yet. */
    SocketAddress resolve(Node node, Signal stop) throws IOException {
        if (socket != null) {
            return socket;
        }
        Signal lookup = refresh();
        if (node.ip == null) {
            stop.await(lookup, Clock.NEVER);
        }
        if (node.ip == null || !nodes.contains(node)) {
            throw new UnknownHostException(node.ip == null ? "cannot resolve " + name : name + " no longer has this address");
        }
        return new InetSocketAddress(node.ip, port);
    }
}
