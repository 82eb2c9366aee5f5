import java.io.OutputStream;
import java.net.InetAddress;
import java.time.Instant;
import java.util.HashSet;
import java.util.Locale;
import java.util.Set;
import org.jgroups.Address;
import org.jgroups.JChannel;
import org.jgroups.Receiver;
import org.jgroups.View;
import org.jgroups.protocols.FD_SOCK2;
import org.jgroups.util.ExtendedUUID;
import org.jgroups.util.Util;

/** One member with JGroups' stack tcp.xml, until its input ends. harness/members.py describes its output. */
public class Member implements Receiver {
    private Set<String> known = new HashSet<>();

    public static void main(String[] arguments) throws Exception {
        String name = arguments[0];
        String[] address = arguments[1].split(":");
        String[] seed = arguments[2].split(":");
        System.setProperty("transport-config", "loopback.xml");
        System.setProperty("jgroups.bind_addr", address[0]);
        System.setProperty("jgroups.bind_port", address[1]);
        // No discovery: the member contacts the seed, and no other port.
        System.setProperty("jgroups.tcpping.initial_hosts", seed[0] + "[" + seed[1] + "]");
        System.setProperty("jgroups.tcp.port_range", "0");

        JChannel channel = new JChannel("tcp.xml");
        channel.getProtocolStack().<FD_SOCK2>findProtocol(FD_SOCK2.class).setBindAddress(InetAddress.getLoopbackAddress()).setPortRange(1);
        // Logical names may arrive after the view, so the address carries the name.
        channel.addAddressGenerator(() -> ExtendedUUID.randomUUID(name).put("name", Util.stringToBytes(name)));
        channel.setReceiver(new Member()).connect("bench");
        System.in.transferTo(OutputStream.nullOutputStream());
        System.exit(0);
    }

    @Override
    public synchronized void viewAccepted(View view) {
        Instant now = Instant.now();
        Set<String> names = new HashSet<>();
        for (Address member : view) {
            names.add(Util.bytesToString(((ExtendedUUID) member).get("name")));
        }
        report(now, "join", names, known);
        report(now, "leave", known, names);
        known = names;
    }

    private static void report(Instant now, String what, Set<String> names, Set<String> except) {
        for (String name : names) {
            if (!except.contains(name)) {
                System.out.println(String.format(
                        Locale.ROOT, "%d.%06d %s %s", now.getEpochSecond(), now.getNano() / 1000, what, name));
            }
        }
    }
}
