// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.libvirt.domain;

import java.io.StringReader;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import javax.xml.stream.XMLInputFactory;
import javax.xml.stream.XMLStreamConstants;
import javax.xml.stream.XMLStreamException;
import javax.xml.stream.XMLStreamReader;

/**
 * An element of an XML document, with all that it contains. Immutable.
 *
 * @param name the element's name, with its prefix, if it has one
 * @param text the characters directly inside the element, but not the indentation of its children
 */
record XmlElement(
    String name, Map<String, String> attributes, String text, List<XmlElement> children) {

  /**
   * The deepest nesting that is accepted. libvirt allows 200 images in a backing chain, and nests
   * each image in the one above.
   */
  private static final int MAX_DEPTH = 300;

  /**
   * The most elements and attributes of a document, which limits the memory of its tree. A disk or
   * an image of a backing chain has about 50.
   */
  static final int MAX_NODES = 100_000;

  /**
   * Parses a document. A document type is refused, so no entity is expanded and no file is fetched.
   * Documents are parsed one at a time, because the parser needs many times their size.
   *
   * @return the root element; empty if the text is not well-formed XML, or exceeds a limit
   */
  static synchronized Optional<XmlElement> parse(String xml) {
    XMLInputFactory factory = XMLInputFactory.newDefaultFactory();
    factory.setProperty(XMLInputFactory.SUPPORT_DTD, false);
    factory.setProperty(XMLInputFactory.IS_SUPPORTING_EXTERNAL_ENTITIES, false);
    factory.setProperty(XMLInputFactory.IS_NAMESPACE_AWARE, false);
    factory.setProperty("jdk.xml.maxElementDepth", MAX_DEPTH);
    try {
      XMLStreamReader reader = factory.createXMLStreamReader(new StringReader(xml));
      reader.nextTag();
      return Optional.of(read(reader, new AtomicInteger(MAX_NODES)));
    } catch (XMLStreamException e) {
      return Optional.empty();
    }
  }

  private static XmlElement read(XMLStreamReader reader, AtomicInteger nodesLeft)
      throws XMLStreamException {
    if (nodesLeft.addAndGet(-1 - reader.getAttributeCount()) < 0) {
      throw new XMLStreamException("the document has too many elements and attributes");
    }
    String name = reader.getLocalName();
    Map<String, String> attributes = new LinkedHashMap<>();
    for (int i = 0; i < reader.getAttributeCount(); i++) {
      String prefix = Objects.requireNonNullElse(reader.getAttributePrefix(i), "");
      String key = (prefix.isEmpty() ? "" : prefix + ":") + reader.getAttributeLocalName(i);
      attributes.put(key, reader.getAttributeValue(i));
    }
    StringBuilder text = new StringBuilder();
    List<XmlElement> children = new ArrayList<>();
    while (reader.next() != XMLStreamConstants.END_ELEMENT) {
      if (reader.isStartElement()) {
        children.add(read(reader, nodesLeft));
      } else if (reader.isCharacters()) {
        text.append(reader.getText());
      }
    }
    boolean isIndentation = !children.isEmpty() && text.toString().isBlank();
    return new XmlElement(
        name,
        attributes.isEmpty() ? Map.of() : attributes,
        isIndentation ? "" : text.toString(),
        List.copyOf(children));
  }

  /** The element's name without its prefix. */
  String localName() {
    return name.substring(name.indexOf(':') + 1);
  }

  /** The value of an attribute; the empty string if the element does not have it. */
  String attribute(String key) {
    return attributes.getOrDefault(key, "");
  }

  /** Whether an attribute has this value. */
  boolean is(String key, String value) {
    return attribute(key).equals(value);
  }

  /**
   * The value of an attribute of the first child with a name; the empty string if there is none.
   */
  String attributeOf(String child, String key) {
    return first(child).map(it -> it.attribute(key)).orElse("");
  }

  /** All elements at a path of names below this one, in the order of the document. */
  Stream<XmlElement> all(String... path) {
    Stream<XmlElement> found = Stream.of(this);
    for (String step : path) {
      found = found.flatMap(parent -> parent.children.stream()).filter(it -> it.name.equals(step));
    }
    return found;
  }

  /** All elements directly inside the children that have this name. */
  Stream<XmlElement> childrenOf(String child) {
    return all(child).flatMap(it -> it.children.stream());
  }

  /** The first element at a path of names below this one. */
  Optional<XmlElement> first(String... path) {
    return all(path).findFirst();
  }

  /** Whether there is an element at a path of names below this one. */
  boolean has(String... path) {
    return first(path).isPresent();
  }

  /** The text of the first element at a path of names; the empty string if there is none. */
  String textOf(String... path) {
    return first(path).map(XmlElement::text).orElse("");
  }

  /** This element and all elements inside it, at any depth. */
  Stream<XmlElement> withDescendants() {
    List<XmlElement> found = new ArrayList<>(List.of(this));
    for (int i = 0; i < found.size(); i++) {
      found.addAll(found.get(i).children);
    }
    return found.stream();
  }

  /** This element with other children. */
  XmlElement withChildren(Stream<XmlElement> others) {
    return new XmlElement(name, attributes, text, others.toList());
  }

  /** This element without the children for which a test holds. */
  XmlElement without(Predicate<XmlElement> isDropped) {
    return withChildren(children.stream().filter(isDropped.negate()));
  }

  /** This element without the children that have one of these names. */
  XmlElement without(String... names) {
    return without(it -> List.of(names).contains(it.name));
  }

  /** This element with a change applied to each child that has the given name. */
  XmlElement changing(String child, UnaryOperator<XmlElement> change) {
    return withChildren(children.stream().map(it -> it.name.equals(child) ? change.apply(it) : it));
  }

  /** This element, with its children of these names replaced by those of another element. */
  XmlElement takingFrom(XmlElement other, Set<String> names) {
    return withChildren(
        Stream.concat(
            children.stream().filter(it -> !names.contains(it.name)),
            other.children.stream().filter(it -> names.contains(it.name))));
  }

  /** This element with another value of one attribute. */
  XmlElement withAttribute(String key, String value) {
    Map<String, String> changed = new LinkedHashMap<>(attributes);
    changed.put(key, value);
    return new XmlElement(name, changed, text, children);
  }

  /** This element without some attributes. */
  XmlElement withoutAttributes(String... keys) {
    Map<String, String> rest = new LinkedHashMap<>(attributes);
    Stream.of(keys).forEach(rest::remove);
    return new XmlElement(name, rest, text, children);
  }

  /**
   * This element without what libvirt would read differently than this class does. A namespace
   * hides an element from libvirt, libvirt ignores the prefix of an attribute, and it appends the
   * text of children to that of their parent.
   */
  XmlElement unambiguous() {
    Map<String, String> plain = new LinkedHashMap<>(attributes);
    plain.keySet().removeIf(key -> key.equals("xmlns") || key.contains(":"));
    return new XmlElement(
        name,
        plain,
        text,
        text.isEmpty() ? children.stream().map(XmlElement::unambiguous).toList() : List.of());
  }

  /** The element as XML with a line for each element, as libvirt writes it. */
  String toIndentedXml() {
    StringBuilder xml = new StringBuilder();
    appendIndented(xml, 0);
    return xml.toString();
  }

  private void appendIndented(StringBuilder xml, int depth) {
    // A deeper indentation would make a long backing chain much longer, and no clearer.
    String indentation = "  ".repeat(Math.min(depth, 10));
    xml.append(indentation);
    if (!text.isEmpty()) {
      appendTo(xml);
    } else if (children.isEmpty()) {
      appendTag(xml).append("/>");
    } else {
      appendTag(xml).append(">\n");
      children.forEach(child -> child.appendIndented(xml, depth + 1));
      xml.append(indentation).append("</").append(name).append('>');
    }
    xml.append('\n');
  }

  /** The element as XML, without indentation. */
  String toXml() {
    StringBuilder xml = new StringBuilder();
    appendTo(xml);
    return xml.toString();
  }

  private StringBuilder appendTag(StringBuilder xml) {
    xml.append('<').append(name);
    attributes.forEach((key, value) -> xml.append(" " + key + "='" + escaped(value) + "'"));
    return xml;
  }

  private void appendTo(StringBuilder xml) {
    appendTag(xml).append('>').append(escaped(text));
    children.forEach(child -> child.appendTo(xml));
    xml.append("</").append(name).append('>');
  }

  private static String escaped(String text) {
    StringBuilder escaped = new StringBuilder();
    for (int i = 0; i < text.length(); i++) {
      char next = text.charAt(i);
      escaped.append(
          "&<>'\t\n\r".indexOf(next) < 0 ? String.valueOf(next) : "&#" + (int) next + ";");
    }
    return escaped.toString();
  }
}
