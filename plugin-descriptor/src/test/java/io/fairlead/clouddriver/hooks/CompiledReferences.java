package io.fairlead.clouddriver.hooks;

import java.lang.reflect.Modifier;
import java.util.Arrays;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.objectweb.asm.Handle;
import org.objectweb.asm.Opcodes;
import org.objectweb.asm.Type;
import org.objectweb.asm.commons.ClassRemapper;
import org.objectweb.asm.commons.Remapper;
import org.objectweb.asm.tree.AbstractInsnNode;
import org.objectweb.asm.tree.ClassNode;
import org.objectweb.asm.tree.FieldInsnNode;
import org.objectweb.asm.tree.InvokeDynamicInsnNode;
import org.objectweb.asm.tree.MethodInsnNode;
import org.objectweb.asm.tree.MethodNode;

/** Resolves the references of one compiled class of the plugin, and describes each that the JVM could not link. */
final class CompiledReferences {
  private static final String LAMBDA_FACTORY = "java/lang/invoke/LambdaMetafactory";

  private final ClassFiles classes;
  private final Set<String> problems = new TreeSet<>();

  private CompiledReferences(ClassFiles classes) {
    this.classes = classes;
  }

  /** Returns the problems of a class. The class path must have both the plugin and Clouddriver. */
  static Set<String> findProblems(ClassNode type, ClassFiles classes) {
    CompiledReferences references = new CompiledReferences(classes);
    references.checkClasses(type);
    references.checkAbstractMethods(type);
    for (MethodNode method : type.methods) {
      method.instructions.forEach(references::checkInstruction);
    }
    return references.problems;
  }

  private void checkClasses(ClassNode type) {
    type.accept(new ClassRemapper(new ClassNode(), new Remapper(Opcodes.ASM9) {
      @Override
      public String map(String name) {
        if (classes.find(name).isEmpty()) {
          problems.add("missing class " + className(name));
        }
        return name;
      }
    }));
  }

  /** Finds the methods that a release has added to an interface of the class, or whose signature it has changed. */
  private void checkAbstractMethods(ClassNode type) {
    if (Modifier.isAbstract(type.access)) {
      return;
    }
    for (ClassNode parent : classes.hierarchy(type.name)) {
      for (MethodNode method : parent.methods) {
        boolean isImplemented =
            findMethods(type.name, method.name, method.desc).anyMatch(found -> !Modifier.isAbstract(found.access));
        if (!isImplemented) {
          problems.add("unimplemented method " + describeMethod(parent.name, method.name, method.desc));
        }
      }
    }
  }

  private void checkInstruction(AbstractInsnNode instruction) {
    int opcode = instruction.getOpcode();
    if (instruction instanceof MethodInsnNode) {
      MethodInsnNode call = (MethodInsnNode) instruction;
      checkMethod(call.owner, call.name, call.desc, opcode == Opcodes.INVOKESTATIC, call.itf);
    } else if (instruction instanceof FieldInsnNode) {
      checkField((FieldInsnNode) instruction, opcode == Opcodes.GETSTATIC || opcode == Opcodes.PUTSTATIC);
    } else if (instruction instanceof InvokeDynamicInsnNode) {
      checkLambda((InvokeDynamicInsnNode) instruction);
    }
  }

  /** Checks the method that a lambda or method reference implements, and the method that it calls. */
  private void checkLambda(InvokeDynamicInsnNode lambda) {
    if (!lambda.bsm.getOwner().equals(LAMBDA_FACTORY)) {
      return;
    }
    String implemented = Type.getReturnType(lambda.desc).getInternalName();
    checkMethod(implemented, lambda.name, ((Type) lambda.bsmArgs[0]).getDescriptor(), false, true);

    Handle target = (Handle) lambda.bsmArgs[1];
    boolean isStatic = target.getTag() == Opcodes.H_INVOKESTATIC;
    checkMethod(target.getOwner(), target.getName(), target.getDesc(), isStatic, target.isInterface());
  }

  private void checkMethod(String owner, String name, String descriptor, boolean isStatic, boolean isInterface) {
    Optional<ClassNode> type = classes.find(owner);
    if (type.isEmpty()) {
      return; // The owner is an array, or checkClasses has reported it.
    }
    if (Modifier.isInterface(type.get().access) != isInterface) {
      problems.add(className(owner) + (isInterface ? " is no longer an interface" : " is now an interface"));
    }

    // Constructors are not inherited.
    Stream<ClassNode> owners = name.equals("<init>") ? type.stream() : classes.hierarchy(owner).stream();
    boolean exists = owners.anyMatch(parent -> parent.methods.stream()
        .filter(method -> method.name.equals(name) && method.desc.equals(descriptor))
        .anyMatch(method -> isUsable(parent, method.access, isStatic)));
    if (!exists) {
      problems.add("missing method " + describeMethod(owner, name, descriptor));
    }
  }

  private void checkField(FieldInsnNode access, boolean isStatic) {
    if (classes.find(access.owner).isEmpty()) {
      return; // checkClasses has reported the owner.
    }
    boolean exists = classes.hierarchy(access.owner).stream().anyMatch(parent -> parent.fields.stream()
        .filter(field -> field.name.equals(access.name) && field.desc.equals(access.desc))
        .anyMatch(field -> isUsable(parent, field.access, isStatic)));
    if (!exists) {
      problems.add("missing field " + className(access.owner) + "." + access.name + ": "
          + simpleName(Type.getType(access.desc)));
    }
  }

  private static boolean isUsable(ClassNode owner, int access, boolean isStatic) {
    if (Modifier.isStatic(access) != isStatic) {
      return false;
    }
    return ClassFiles.isPluginClass(owner) || Modifier.isPublic(access) || Modifier.isProtected(access);
  }

  private Stream<MethodNode> findMethods(String owner, String name, String descriptor) {
    return classes.hierarchy(owner).stream().flatMap(type -> type.methods.stream())
        .filter(method -> method.name.equals(name) && method.desc.equals(descriptor));
  }

  private static String describeMethod(String owner, String name, String descriptor) {
    String parameters = Arrays.stream(Type.getArgumentTypes(descriptor)).map(CompiledReferences::simpleName)
        .collect(Collectors.joining(", "));
    return className(owner) + "." + name + "(" + parameters + "): " + simpleName(Type.getReturnType(descriptor));
  }

  private static String className(String internalName) {
    return internalName.replace('/', '.');
  }

  /** Returns the name of a type without its package. */
  static String simpleName(Type type) {
    String name = type.getClassName();
    return name.substring(name.lastIndexOf('.') + 1);
  }
}
